using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft;

namespace Replication.Groups.Repair;

/// <summary>Replaces entries that cannot be read back from the write-ahead log with a checkpoint. A member that lacks
/// them then gets a snapshot.</summary>
internal static class UnreadableEntries
{
    /// <summary>Takes the next step for <see cref="GroupLog.Unreadable"/>.</summary>
    public static void Drop(ReplicaGroup replica, RaftView raft, GroupLog log, TurnContext turn)
    {
        LogIndex lost = log.Unreadable;
        LogIndex target = LogIndex.Min(replica.CheckpointId.Index, raft.Status.DurableIndex);
        if (target < lost)
        {
            if (replica.AppliedId.Index >= lost)
            {
                replica.Checkpoints.Require(lost);
            }
            else if (raft.IsLeader && raft.Status.CommitIndex < lost)
            {
                // A leader that cannot send this entry would block its group for good. A failed read stops the node.
                _ = log.Get(lost);
            }

            return;
        }

        // Damage seldom ends with one entry, so all go that no member can still use.
        foreach (PeerStatus peer in raft.Peers)
        {
            target = peer.IsActive && peer.MatchIndex >= lost ? LogIndex.Min(target, peer.MatchIndex) : target;
        }

        // There may be no next entry to tell the first needed address. The cleaner releases the records.
        LogId newBase = new(raft.TermAt(target), target);
        turn.Batch.Wal.Compact(replica.Id, newBase, MembershipCodec.Write(raft.MembershipAt(target)), firstNeeded: 0);
        log.Compact(newBase);
        replica.Step(new Compacted(target));
    }
}
