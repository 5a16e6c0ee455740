using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Raft.Primitives;
using static Replication.Grpc.Remote.ClusterMethods;

namespace Replication.Grpc.Remote;

/// <summary>Calls <c>replication.v1.ClusterNodes</c>. Thread-safe.</summary>
internal sealed class RemoteCluster(RemoteCaller caller) : IClusterCalls, INodeEnrollment
{
    public async Task<ClusterPlacement> ReadAsync(bool balance, CancellationToken token) =>
        (await CallAsync(GetPlacement, new() { PlanRebalance = balance }, token).ConfigureAwait(false)).ToPlacement();

    public async Task<ClusterPlacement> ReadStaleAsync(CancellationToken token) =>
        (await CallAsync(GetPlacement, new() { Stale = true }, token).ConfigureAwait(false)).ToPlacement();

    public Task AddAsync(ClusterMember node, CancellationToken token) =>
        CallAsync(AddNode, new() { Node = MemberConversions.ToApi(node) }, token);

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

        return new((await CallAsync(EnrollNode, request, token).ConfigureAwait(false)).NodeId);
    }

    public async Task<bool> RemoveAsync(NodeId node, CancellationToken token)
    {
        // After an attempt whose reply was lost, the next one finds nothing to remove.
        bool isListed = (await ReadStaleAsync(token).ConfigureAwait(false)).Nodes.Any(each => each.Id == node);
        RemoveNodeRequest request = new() { NodeId = node.Value };
        RemoteResult<RemoveNodeResponse> result =
            await caller.CallAsync(RemoveNode, request, token).ConfigureAwait(false);
        return ResponseOf(result, token).Removed || (result.MayHaveEntered && isListed);
    }

    public Task ChangeAsync(MembershipChange change, CancellationToken token) =>
        CallAsync(ChangeNodes, new() { Change = change.ToApi("") }, token);

    public Task SetDrainingAsync(NodeId node, bool isDraining, CancellationToken token) =>
        CallAsync(DrainNode, new() { NodeId = node.Value, Cancel = !isDraining }, token);

    public Task SetRebalancingAsync(bool isRebalancing, CancellationToken token) =>
        CallAsync(Rebalance, new() { Cancel = !isRebalancing }, token);

    private async Task<TResponse> CallAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request, CancellationToken token)
        where TResponse : class
    {
        // A node that waits for a new member must get the time to say why it gave up.
        RemoteCaller chosen = request is AddNodeRequest or EnrollNodeRequest ? caller.WithoutAttemptTimeout() : caller;
        return ResponseOf(await chosen.CallAsync(method, request, token).ConfigureAwait(false), token);
    }

    private static TResponse ResponseOf<TResponse>(RemoteResult<TResponse> result, CancellationToken token)
        where TResponse : class
    {
        return result.Response ?? throw result switch
        {
            { Error.CatalogError: not CatalogErrorCode.Unspecified and var code } => new CatalogException(
                Enum.IsDefined((CatalogError)code) ? (CatalogError)code : CatalogError.None,
                RemoteOutcomes.DetailOf(result)),
            { LackReason: { } reason } => new ClusterException(ClusterError.Refused, reason),
            _ => RemoteOutcomes.OfFailedRead(result, "the cluster", token),
        };
    }
}
