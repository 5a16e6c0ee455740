using Replication.Diagnostics;
using Replication.Groups.Scheduling;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>Validates and logs this node's role in a group.</summary>
internal static class GroupRoles
{
    /// <summary>Checks that the membership and the data directory agree on whether this node is a witness. Call it
    /// before acknowledging anything, or a witness could count as a copy of the data.</summary>
    /// <exception cref="DataDirectoryException">They disagree.</exception>
    public static void CheckWitness(GroupContext group, bool isWitness)
    {
        NodeId id = group.Raft.Self;
        if (group.Raft.Status.Membership.Find(id) is { } self && self.HoldsData == isWitness)
        {
            throw new DataDirectoryException(
                $"Node {id} was initialized as {(isWitness ? "a witness" : "a node that holds data")}, but is a "
                    + $"{self.Role} of group {group.Name}. Start it with an empty directory, and run "
                    + $"'replication node replace {id} ADDRESS'.");
        }
    }

    /// <summary>Logs a change of role or leader.</summary>
    public static void LogChange(GroupContext group, in RaftStatus before)
    {
        ref readonly RaftStatus status = ref group.Raft.Status;
        (TurnContext turn, NodeId self) = (group.Turn, group.Raft.Self);
        if (!status.Leader.IsNone && (before.Leader != status.Leader || before.CurrentTerm != status.CurrentTerm))
        {
            turn.Metrics.LeaderChanged(group.Name);
        }

        if (status.Role == RaftRole.Candidate && before.Role != RaftRole.Candidate)
        {
            turn.Logger.ElectionStarted(group.Name, self.Value, status.CurrentTerm.Value);
            turn.Metrics.ElectionStarted(group.Name);
        }
        else if (group.Raft.IsLeader && before.Role != RaftRole.Leader)
        {
            turn.Logger.LeadershipTaken(group.Name, self.Value, status.CurrentTerm.Value);
        }
        else if (before.Role == RaftRole.Leader && !group.Raft.IsLeader)
        {
            turn.Logger.LeadershipLost(group.Name, self.Value, before.CurrentTerm.Value);
        }

        if (!status.Leader.IsNone && status.Leader != self && before.Leader != status.Leader)
        {
            turn.Logger.LeaderFollowed(group.Name, self.Value, status.Leader.Value, status.CurrentTerm.Value);
        }
    }

    /// <summary>Tells whether this node leads and has applied an entry of its term, and so knows the whole committed
    /// state.</summary>
    public static bool Leads(ReplicaGroup group, TurnContext turn) =>
        group.Raft.Role == RaftRole.Leader && group.AppliedId.Term == group.Raft.CurrentTerm && !turn.IsStopping;
}
