using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>Replaces <see cref="LeaseExpiry"/> on a single node whose clock a test controls. A jump of that clock
/// counts in full, rather than as an outage, and requests wait until the keys that it made due are deleted.</summary>
internal sealed class ExactExpiry(LeaseTimers timers)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private LogIndex? _clearedBy;
    private Instant _clearedAt;
    private bool _isHolding;

    public Instant Run(ReplicaGroup group, TurnContext turn, StoreHead head, bool leads)
    {
        if (!HasBacklog(group, turn) && _isHolding)
        {
            _isHolding = false;
            group.Slot.Wake();
        }

        Instant now = timers.Clock.Now;
        if (leads && turn.Now >= _proposer.ReadyAt
            && timers.TakeExpired(head, now, now + TimeSpan.FromTicks(1), LeaseExpiry.MaxLeasesPerEntry) is { } due)
        {
            _proposer.Propose(group, StoreCommand.Of(StoreCommandKind.Expire, [.. due]).ToPayload());

            // The clock may never reach a retry time. A new schedule lists these leases again if the entry fails.
            timers.StopLeading();
        }

        return head.Leases == 0 ? Instant.Never : turn.Now + PollInterval;
    }

    /// <summary>Tells whether writes and linearizable reads must wait.</summary>
    public bool Holds(ReplicaGroup group, TurnContext turn)
    {
        bool holds = HasBacklog(group, turn);
        _isHolding |= holds;
        return holds;
    }

    private bool HasBacklog(ReplicaGroup group, TurnContext turn)
    {
        timers.Update(turn.Now);
        Instant now = timers.Clock.Now;
        if (!timers.HasAllTimers || timers.MayHaveDeadlineBy(turn.UtcUnixMilliseconds)
            || (now != _clearedAt && timers.HasExpired()))
        {
            _clearedBy = null;
            return true;
        }

        // The timers learn of a delete before it is published.
        _clearedAt = now;
        _clearedBy ??= group.Raft.CommitIndex;
        return group.AppliedId.Index < _clearedBy;
    }
}
