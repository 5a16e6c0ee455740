using Replication.Groups.Resources;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>Has the leader drop the records of writes that nobody resends any more.</summary>
/// <remarks>Each leader starts its own wait, so the records outlast an outage of any length.</remarks>
internal sealed class WriteRecordExpiry(GroupContext group)
{
    private static readonly TimeSpan AgeAboveBudget = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AgeAtTwiceTheBudget = TimeSpan.FromMilliseconds(100);

    private readonly LeaderProposer _proposer = new();
    private (Instant At, LogIndex Applied)? _mark;

    /// <summary>Proposes an entry if one is due, and returns when to look again.</summary>
    public Instant Run(ReplicaGroup replica, long bytes)
    {
        if (bytes == 0 || !group.Raft.IsLeader || group.Turn.IsStopping || _proposer.IsInFlight)
        {
            _mark = null;
            return Instant.Never;
        }

        SharedMemory node = group.Turn.Memory.RecentWrites;
        TimeSpan age = !node.IsExceededBy(bytes) ? group.Settings.WriteRecordAge
            : node.Bytes / 2 > node.MaxBytes ? AgeAtTwiceTheBudget
            : AgeAboveBudget;
        (Instant at, LogIndex applied) = _mark ??= (group.Turn.Now, replica.AppliedId.Index);
        if (group.Turn.Now < at + age)
        {
            return at + age;
        }

        _mark = null;
        _proposer.Propose(replica, StampHeader.ForgetPayload(applied.Value));
        return Instant.Never;
    }
}
