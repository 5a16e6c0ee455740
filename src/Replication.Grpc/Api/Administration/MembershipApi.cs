using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Serving;
using Replication.Hosting;
using Replication.Raft.Primitives;
using GroupStatus = Replication.Hosting.GroupStatus;
using KeptName = Replication.Primitives.KeptName;

namespace Replication.Grpc.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>
/// Answers the calls of <c>replication.v1.Membership</c> for the groups of a host. Refuses until it has one.
/// </summary>
/// <param name="self">The node that answers.</param>
/// <param name="addresses">Where nodes are.</param>
/// <param name="errors">Makes errors.</param>
/// <param name="authorize">As <see cref="Security.OperatorCertificate.Authorize"/>.</param>
/// <param name="refusalOfMember">Says why a node can't be reached by its address; null if it can.</param>
internal sealed class MembershipApi(
    NodeId self, NodeAddresses addresses, ApiErrors errors,
    Func<ServerCallContext, (string? Refusal, NodeId Node)> authorize, Func<ClusterMember, string?> refusalOfMember)
    : Membership.MembershipBase
{
    /// <summary>Gets or sets the host; null while the node starts.</summary>
    public IServedHost? Host { get; set; }

    public required MemberPlacement Placement { get; init; }

    public override Task<GetMembersResponse> GetMembers(GetMembersRequest request, ServerCallContext context) =>
        Task.FromResult(MembersOf(request, context));

    public override Task<ChangeMembersResponse> ChangeMembers(
        ChangeMembersRequest request, ServerCallContext context) => ChangeAsync(request, context);

    public override async Task<TransferLeadershipResponse> TransferLeadership(
        TransferLeadershipRequest request, ServerCallContext context)
    {
        (NodeId caller, string group) = (Authorize(context), request.Group);
        IServedHost host = HostOf(group, context);
        try
        {
            NodeId target = errors.Validate(group, WriteOutcome.Unspecified, () => TargetOf(request, host, caller));
            if (target != self)
            {
                await host.TransferLeadershipAsync(group, target, context.WorkToken()).ConfigureAwait(false);
            }

            // The details tell the client not to retry, because every attempt pauses the group's writes.
            return host.StatusOf(group).Raft.Leader == target
                ? new TransferLeadershipResponse { Leader = addresses.Find(target) }
                : throw ErrorDetails.ToException(new CallFailure
                {
                    Code = (int)StatusCode.FailedPrecondition,
                    Message = $"Node {target} did not take over in time. Check that it is running and up to date.",
                    Error = new ReplicationError { Group = group, NodeId = self.Value },
                });
        }
        catch (Exception e) when (errors.Explain(e, group, WriteOutcome.Unspecified) is { } explained)
        {
            throw explained;
        }
    }

    public string? RefusalOf(ClusterMember member) => refusalOfMember(member);

    public NodeId Authorize(ServerCallContext context)
    {
        (string? refusal, NodeId caller) = authorize(context);
        return refusal is null ? caller : throw new RpcException(new Status(StatusCode.PermissionDenied, refusal));
    }

    private NodeId TargetOf(TransferLeadershipRequest request, IServedHost host, NodeId caller)
    {
        (string group, NodeId target) = (request.Group, new NodeId(request.NodeId));
        Raft.RaftStatus status = host.StatusOf(group).Raft;
        if (status.Leader != self)
        {
            throw errors.Of(group, RejectReason.NotLeader, WriteOutcome.Unspecified,
                $"Node {self} does not lead group '{group}'.", status.Leader);
        }

        if (!caller.IsNone && status.Membership.Find(caller) is null)
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                $"Node {caller} is not a member of group '{group}'. Use the certificate of an operator or a member."));
        }

        return status.Membership.IsVoter(target) && status.Membership.Find(target) is { HoldsData: true }
            ? target
            : throw new ArgumentException(
                $"Node {request.NodeId} cannot lead group '{group}'. Choose a voter that is not a witness.");
    }

    private GetMembersResponse MembersOf(GetMembersRequest request, ServerCallContext context)
    {
        IServedHost host = HostOf(request.Group, context);
        IEnumerable<GroupStatus> groups = request.Group.Length == 0 ? host.Statuses : [host.StatusOf(request.Group)];
        IEnumerable<GroupMembers> listed = groups.Select(MembersOf);
        if (request.Group.Length == 0 && host.Cluster?.Describe(plans: false) is { } placement)
        {
            // A replica that is arriving or leaving may not know the members.
            listed = groups.Where(group => !group.IsInTransit).Select(MembersOf)
                .UnionBy(placement.Groups.Select(placement.MembersOf), members => members.Group)
                .Where(members => !KeptName.IsKept(members.Group));
        }

        return new()
        {
            NodeId = self.Value,
            Groups = { listed.Where(members => Sees(context, members.Group)) },
            DormantGroups = { host.DormantGroups.Where(name => request.Group.Length == 0 && Sees(context, name)) },
        };
    }

    private async Task<ChangeMembersResponse> ChangeAsync(ChangeMembersRequest request, ServerCallContext context)
    {
        NodeId caller = Authorize(context);
        IServedHost host = HostOf(request.Group, context);
        try
        {
            MembershipChange change = errors.Validate(request.Group, WriteOutcome.Unspecified, () => ChangeOf(request));
            change.RequestedBy = caller;
            if (Caller.Of(context) is { } admin)
            {
                await Placement.DemandAsync(
                    admin, request.Group, host.StatusOf(request.Group).Raft.Membership, change,
                    "Membership/ChangeMembers", context.WorkToken()).ConfigureAwait(false);
            }

            await host.ChangeMembershipAsync(request.Group, change, context.WorkToken()).ConfigureAwait(false);
            return new ChangeMembersResponse
            {
                NodeId = self.Value,
                Members = MembersOf(host.StatusOf(request.Group)),
            };
        }
        catch (UnauthorizedAccessException e)
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                $"{e.Message} Use the certificate of an operator or of a current member."));
        }
        catch (ArgumentException e) when (e.ParamName is "members" or "wanted")
        {
            // The resulting members are invalid. Only the host can tell, because it depends on the current ones.
            throw errors.Of(request.Group, RejectReason.InvalidArgument, WriteOutcome.Unspecified, e.Message);
        }
        catch (Exception e) when (errors.Explain(e, request.Group, WriteOutcome.Unspecified) is { } explained)
        {
            throw explained;
        }
    }

    private MembershipChange ChangeOf(ChangeMembersRequest request)
    {
        MembershipChange change = request.ToChange();
        string? refusal = request.Group.Length == 0
            ? "The request names no group."
            : change.Voters.Concat(change.Learners).Select(refusalOfMember).FirstOrDefault(r => r is not null);
        return refusal is null ? change : throw new ArgumentException(refusal);
    }

    private GroupMembers MembersOf(GroupStatus status) =>
        status.Raft.ToApi(status.Name, addresses.Find(status.Raft.Leader), status.IsPlaced);

    private static bool Sees(ServerCallContext context, string group) => Caller.Of(context)?.Sees(group) != false;

    private IServedHost HostOf(string group, ServerCallContext context)
    {
        IServedHost host = Host ?? throw errors.Starting(group, WriteOutcome.Unspecified);
        return group.Length == 0 || host.Groups.Contains(group)
            ? host
            : throw errors.Of(group, RejectReason.UnknownGroup, WriteOutcome.Unspecified,
                $"Node {self} has no group '{group}'; its groups are: "
                    + $"{string.Join(", ", host.Groups.Where(name => Sees(context, name)))}.");
    }
}
