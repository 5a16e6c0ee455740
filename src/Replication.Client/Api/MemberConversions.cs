using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Membership = Replication.Raft.Membership;
using RaftStatus = Replication.Raft.RaftStatus;

namespace Replication.Grpc.Api;

/// <summary>Between the members of the API and those of a group.</summary>
internal static class MemberConversions
{
    /// <summary>Says who belongs to a group, as one node knows it.</summary>
    public static GroupMembers ToApi(this in RaftStatus status, string group, NodeHint? leader, bool isPlaced) => new()
    {
        Placed = isPlaced,
        Group = group,
        Members = { status.Membership.Members.Select(ToApi) },
        Outgoing = { status.Membership.Outgoing.Select(ToApi) },
        Changing = status.Membership.IsJoint || status.CommitIndex < status.MembershipIndex,
        Leader = leader,
    };

    /// <summary>Reads the members of a group.</summary>
    /// <exception cref="ArgumentException">There can be no such members.</exception>
    public static Membership ToMembership(this GroupMembers members) =>
        new(members.Members.Select(ToRaft), members.Outgoing.Select(ToRaft));

    /// <summary>Says a change in the words of the API.</summary>
    public static ChangeMembersRequest ToApi(this MembershipChange change, string group) => new()
    {
        Group = group,
        Voters = { change.Voters.Select(ToApi) },
        Learners = { change.Learners.Select(ToApi) },
        Removed = { change.Removed.Select(node => node.Value) },
    };

    /// <summary>Reads a change.</summary>
    /// <exception cref="ArgumentException">A node is named twice, or an address or a number is none.</exception>
    public static MembershipChange ToChange(this ChangeMembersRequest request)
    {
        HashSet<int> named = [];
        foreach (int node in request.Voters.Concat(request.Learners).Select(m => m.NodeId).Concat(request.Removed))
        {
            if (node <= 0 || !named.Add(node))
            {
                throw new ArgumentException($"Node {node} can't be used: ids start at 1 and must not be repeated.");
            }
        }

        return new MembershipChange
        {
            Voters = [.. request.Voters.Select(ToCluster)],
            Learners = [.. request.Learners.Select(ToCluster)],
            Removed = [.. request.Removed.Select(node => new NodeId(node))],
        };
    }

    // The numbers of the roles are equal on both sides (a test compares them).
    public static Member ToApi(RaftMember member) => new()
    {
        NodeId = member.Id.Value,
        Address = member.Address,
        Role = (Member.Types.Role)member.Role,
        Priority = member.Priority,
        Region = member.Region,
    };

    public static Member ToApi(ClusterMember member) => new()
    {
        NodeId = member.NodeId.Value,
        Address = member.Address.OriginalString,
        Role = member.IsWitness ? Member.Types.Role.Witness : Member.Types.Role.Unspecified,
        Priority = member.Priority,
        Region = member.Region,
    };

    public static RaftMember ToRaft(Member member) =>
        new(new NodeId(member.NodeId), PriorityOf(member), (MemberRole)member.Role, member.Address, member.Region);

    public static ClusterMember ToCluster(Member member) =>
        Uri.TryCreate(member.Address, UriKind.Absolute, out Uri? address)
            ? new ClusterMember(new NodeId(member.NodeId), address, PriorityOf(member))
            {
                Region = member.Region, IsWitness = member.Role == Member.Types.Role.Witness,
            }
            : throw new ArgumentException(
                $"The address '{member.Address}' of node {member.NodeId} must be like https://node1.example:5001.");

    private static int PriorityOf(Member member) => member.HasPriority ? member.Priority : 1;
}
