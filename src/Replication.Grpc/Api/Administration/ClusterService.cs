using Grpc.Core;
using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Serving;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Members = Replication.Raft.Membership;

namespace Replication.Grpc.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.ClusterNodes</c>, under the same rules as membership changes.</summary>
internal sealed class ClusterService(MembershipApi membership, ApiErrors errors) : ClusterNodes.ClusterNodesBase
{
    public override Task<PlacementReport> GetPlacement(GetPlacementRequest request, ServerCallContext context) =>
        RunAsync(async cluster =>
        {
            Caller? caller = Caller.Of(context);
            Task<ClusterPlacement> read = request.Stale
                ? cluster.ReadStaleAsync(context.WorkToken())
                : cluster.ReadAsync(request.PlanRebalance, context.WorkToken());
            return (await read.ConfigureAwait(false)).ToApi(group => caller?.Sees(group) != false);
        });

    public override Task<AddNodeResponse> AddNode(AddNodeRequest request, ServerCallContext context) =>
        ChangeAsync(context, async cluster =>
        {
            ClusterMember node = errors.Validate("", WriteOutcome.Unspecified, () => NodeOf(request));
            await cluster.AddAsync(node, ApproveAsync, PatienceOf(context), context.WorkToken()).ConfigureAwait(false);
            return new AddNodeResponse();

            Task ApproveAsync(string group, Members members) =>
                DemandResidencyAsync(context, "ClusterNodes/AddNode", node, group, members);
        });

    public override Task<EnrollNodeResponse> EnrollNode(EnrollNodeRequest request, ServerCallContext context) =>
        ChangeAsync(context, async _ =>
        {
            NewNode empty = errors.Validate("", WriteOutcome.Unspecified, () => NodeOf(request));
            NodeId id = await membership.Host!.Enrollment!
                .EnrollAsync(empty, ApproveAsync, PatienceOf(context), context.WorkToken()).ConfigureAwait(false);
            return new EnrollNodeResponse { NodeId = id.Value };

            Task ApproveAsync(ClusterMember node, string group, Members members) =>
                DemandResidencyAsync(context, "ClusterNodes/EnrollNode", node, group, members);
        });

    public override Task<RemoveNodeResponse> RemoveNode(RemoveNodeRequest request, ServerCallContext context) =>
        ChangeAsync(context, async cluster => new RemoveNodeResponse
        {
            Removed = await cluster.RemoveAsync(IdOf(request.NodeId), context.WorkToken()).ConfigureAwait(false),
        });

    public override Task<ChangeNodesResponse> ChangeNodes(ChangeNodesRequest request, ServerCallContext context) =>
        ChangeAsync(context, async cluster =>
        {
            MembershipChange change = errors.Validate("", WriteOutcome.Unspecified, () => ChangeOf(request));
            if (Caller.Of(context) is { } admin)
            {
                await DemandResidencyAsync(admin, cluster, change, context.WorkToken()).ConfigureAwait(false);
            }

            try
            {
                await cluster.ChangeAsync(change, context.WorkToken()).ConfigureAwait(false);
                return new ChangeNodesResponse();
            }
            catch (ArgumentException e)
            {
                throw errors.Of("", RejectReason.InvalidArgument, WriteOutcome.Unspecified, e.Message);
            }
        });

    public override Task<DrainNodeResponse> DrainNode(DrainNodeRequest request, ServerCallContext context) =>
        ChangeAsync(context, async cluster =>
        {
            await cluster.SetDrainingAsync(IdOf(request.NodeId), !request.Cancel, context.WorkToken())
                .ConfigureAwait(false);
            return new DrainNodeResponse();
        });

    public override Task<RebalanceResponse> Rebalance(RebalanceRequest request, ServerCallContext context) =>
        ChangeAsync(context, async cluster =>
        {
            await cluster.SetRebalancingAsync(!request.Cancel, context.WorkToken()).ConfigureAwait(false);
            return new RebalanceResponse();
        });

    private static TimeSpan PatienceOf(ServerCallContext context) =>
        (context.Deadline - TimeProvider.System.GetUtcNow().UtcDateTime) * 0.7;

    private static NewNode NodeOf(EnrollNodeRequest request)
    {
        if (!Uri.TryCreate(request.Address, UriKind.Absolute, out Uri? address))
        {
            throw new ArgumentException($"The address '{request.Address}' must be like https://node4.example:7001.");
        }

        return new NewNode(
            address, request.Replaces == 0 ? NodeId.None : ClusterAdmin.Checked(new(request.Replaces)),
            request.HasRegion ? request.Region : null, request.HasPriority ? request.Priority : null).Checked();
    }

    private NodeId IdOf(int id) => errors.Validate("", WriteOutcome.Unspecified, () => ClusterAdmin.Checked(new(id)));

    private ClusterMember NodeOf(AddNodeRequest request)
    {
        ClusterMember node =
            MemberConversions.ToCluster(request.Node ?? throw new ArgumentException("The request names no node."));
        ClusterAdmin.Check(node);
        return membership.RefusalOf(node) is { } refusal ? throw new ArgumentException(refusal) : node;
    }

    private MembershipChange ChangeOf(ChangeNodesRequest request)
    {
        MembershipChange change = request.Change is { Group: "" } given
            ? given.ToChange()
            : throw new ArgumentException("The request needs a change that names no group.");
        string? refusal =
            change.Voters.Concat(change.Learners).Select(membership.RefusalOf).FirstOrDefault(text => text is not null);
        return refusal is null ? change : throw new ArgumentException(refusal);
    }

    private Task DemandResidencyAsync(
        ServerCallContext context, string operation, ClusterMember node, string group, Members members) =>
        Caller.Of(context) is { } admin && !node.IsWitness
            ? membership.Placement.DemandAsync(
                admin, group, members, new() { Learners = [node] }, operation, context.WorkToken())
            : Task.CompletedTask;

    // A node takes its replicas to its new address.
    private async Task DemandResidencyAsync(
        Caller admin, ClusterCalls cluster, MembershipChange change, CancellationToken token)
    {
        ClusterPlacement now = await cluster.ReadAsync(balance: false, token).ConfigureAwait(false);
        Members nodes = new(now.Nodes.Select(node => node.Member.InGroup()));
        foreach (ClusterMember node in change.Voters.Concat(change.Learners))
        {
            foreach (string store in now.Groups.Where(group => group.Nodes.Contains(node.NodeId))
                .Select(group => group.Store).Distinct())
            {
                await membership.Placement
                    .DemandAsync(admin, store, nodes, new() { Learners = [node] }, "ClusterNodes/ChangeNodes", token)
                    .ConfigureAwait(false);
            }
        }
    }

    private Task<T> ChangeAsync<T>(ServerCallContext context, Func<ClusterCalls, Task<T>> change)
    {
        NodeId caller = membership.Authorize(context);
        return RunAsync(async cluster =>
            caller.IsNone || await cluster.IsMemberAsync(caller, context.WorkToken()).ConfigureAwait(false)
                ? await change(cluster).ConfigureAwait(false)
                : throw new RpcException(new Status(
                    StatusCode.PermissionDenied,
                    $"Node {caller} is not a member. Use the certificate of an operator or of a current member.")));
    }

    private async Task<T> RunAsync<T>(Func<ClusterCalls, Task<T>> call)
    {
        try
        {
            return await call(membership.Host?.Cluster ?? throw errors.Starting("", WriteOutcome.Unspecified))
                .ConfigureAwait(false);
        }
        catch (Exception e) when (errors.Explain(e, "", WriteOutcome.Unspecified) is { } explained)
        {
            throw explained;
        }
        catch (CatalogException e)
        {
            throw ErrorDetails.ToException(new CallFailure
            {
                Code = (int)StatusCode.FailedPrecondition,
                Message = e.Message,
                Error = new ReplicationError { CatalogError = (CatalogErrorCode)e.Error },
            });
        }
    }
}
