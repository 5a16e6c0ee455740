using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Hosting.Enrolling;
using Replication.Hosting.Scaling;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Grpc.Remote;

/// <summary>Calls <c>replication.v1.ClusterNodes</c>. Thread-safe.</summary>
internal sealed class RemoteCluster(RemoteCaller caller) : IClusterCalls, INodeEnrollment
{
    private static readonly RemoteMethod<GetPlacementRequest, PlacementReport> Read = new(
        static (node, request, options) => node.Cluster.GetPlacementAsync(request, options), static _ => null);

    private static readonly RemoteMethod<AddNodeRequest, AddNodeResponse> Add = new(
        static (node, request, options) => node.Cluster.AddNodeAsync(request, options), static _ => null);

    private static readonly RemoteMethod<EnrollNodeRequest, EnrollNodeResponse> Enroll = new(
        static (node, request, options) => node.Cluster.EnrollNodeAsync(request, options), static _ => null);

    private static readonly RemoteMethod<RemoveNodeRequest, RemoveNodeResponse> Remove = new(
        static (node, request, options) => node.Cluster.RemoveNodeAsync(request, options), static _ => null);

    private static readonly RemoteMethod<ChangeNodesRequest, ChangeNodesResponse> Change = new(
        static (node, request, options) => node.Cluster.ChangeNodesAsync(request, options), static _ => null);

    private static readonly RemoteMethod<DrainNodeRequest, DrainNodeResponse> Drain = new(
        static (node, request, options) => node.Cluster.DrainNodeAsync(request, options), static _ => null);

    private static readonly RemoteMethod<RebalanceRequest, RebalanceResponse> Rebalance = new(
        static (node, request, options) => node.Cluster.RebalanceAsync(request, options), static _ => null);

    public async Task<ClusterPlacement> ReadAsync(bool balance, CancellationToken token) =>
        (await CallAsync(Read, new() { PlanRebalance = balance }, token).ConfigureAwait(false)).ToPlacement();

    public async Task<ClusterPlacement> ReadStaleAsync(CancellationToken token) =>
        (await CallAsync(Read, new() { Stale = true }, token).ConfigureAwait(false)).ToPlacement();

    public Task AddAsync(ClusterMember node, CancellationToken token) =>
        CallAsync(Add, new() { Node = MemberConversions.ToApi(node) }, token);

    public async Task<NodeId> EnrollAsync(NewNode node, CancellationToken token)
    {
        EnrollNodeRequest request = new() { Address = node.Address.AbsoluteUri, Replaces = node.Replaces.Value };
        if (node.Region is { } region)
        {
            request.Region = region;
        }

        if (node.Priority is { } priority)
        {
            request.Priority = priority;
        }

        return new((await CallAsync(Enroll, request, token).ConfigureAwait(false)).NodeId);
    }

    public async Task<bool> RemoveAsync(NodeId node, CancellationToken token) =>
        (await CallAsync(Remove, new() { NodeId = node.Value }, token).ConfigureAwait(false)).Removed;

    public Task ChangeAsync(MembershipChange change, CancellationToken token) =>
        CallAsync(Change, new() { Change = change.ToApi("") }, token);

    public Task SetDrainingAsync(NodeId node, bool isDraining, CancellationToken token) =>
        CallAsync(Drain, new() { NodeId = node.Value, Cancel = !isDraining }, token);

    public Task SetRebalancingAsync(bool isRebalancing, CancellationToken token) =>
        CallAsync(Rebalance, new() { Cancel = !isRebalancing }, token);

    private async Task<TResponse> CallAsync<TRequest, TResponse>(
        RemoteMethod<TRequest, TResponse> method, TRequest request, CancellationToken token)
        where TResponse : class
    {
        // A node that waits for a new member must get the time to say why it gave up.
        RemoteCaller chosen = request is AddNodeRequest or EnrollNodeRequest ? caller.WithoutAttemptTimeout() : caller;
        RemoteResult<TResponse> result =
            await chosen.CallAsync(method, request, CallKind.Read, token).ConfigureAwait(false);
        return result.Response ?? throw result switch
        {
            { Error.CatalogError: not CatalogErrorCode.Unspecified and var code } => new CatalogException(
                Enum.IsDefined((CatalogError)code) ? (CatalogError)code : CatalogError.None,
                result.Failure!.Status.Detail),
            { Failure.StatusCode: StatusCode.Unimplemented } => new ClusterException(
                ClusterError.Refused,
                $"The server at {result.Endpoint?.Address.Authority} is a gateway or runs a release before "
                    + (request is EnrollNodeRequest ? "0.4. " : "0.3. ")
                    + "Upgrade all nodes, and send the request to one of them."),
            _ => RemoteOutcomes.OfFailedRead(result, "the cluster", token),
        };
    }
}
