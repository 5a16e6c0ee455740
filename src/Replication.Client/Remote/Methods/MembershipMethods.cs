using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The methods of the Membership service.</summary>
internal static class MembershipMethods
{
    public static readonly RemoteMethod<GetMembersRequest, GetMembersResponse> GetMembers =
        new("Membership/GetMembers", CallKind.Read, AccessRule.Status, r => r.Group)
        {
            Leader = r => r.Groups.Count == 1 ? LeaderElsewhere(r.NodeId, r.Groups[0]) : null,
        };

    public static readonly RemoteMethod<ChangeMembersRequest, ChangeMembersResponse> ChangeMembers =
        new("Membership/ChangeMembers", CallKind.RepeatableWrite, AccessRule.Admin, r => r.Group)
        {
            AuditWords = StepsOf,
            Leader = r => LeaderElsewhere(r.NodeId, r.Members),
        };

    // A transfer pauses the group's writes, so it is repeated only if it certainly did not start.
    public static readonly RemoteMethod<TransferLeadershipRequest, TransferLeadershipResponse> TransferLeadership =
        new("Membership/TransferLeadership", CallKind.Write, AccessRule.Admin, r => r.Group) { Leader = r => r.Leader };

    public static RemoteMethod[] All => [GetMembers, ChangeMembers, TransferLeadership];

    public static IEnumerable<string> StepsOf(ChangeMembersRequest change) =>
        change.Voters.Concat(change.Learners).Select(member => $"+{member.NodeId}")
            .Concat(change.Removed.Select(node => $"-{node}")).Take(16);

    public static NodeHint? LeaderElsewhere(int node, GroupMembers members) =>
        members.Leader?.NodeId == node ? null : members.Leader;
}
