using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>After an outage, keeps writes and linearizable reads on every node waiting until the leader has counted it
/// and has deleted the keys whose time to live ended meanwhile.</summary>
internal sealed class DowntimeHold(KvStateMachine machine)
{
    // A full disk may reject the deletes.
    private static readonly TimeSpan MaxStall = TimeSpan.FromSeconds(5);

    private (long? LeaseClock, TimeAnchor? Anchor, Instant At) _lastTick;
    private (Term Term, long DueAt, long Count, Instant Until)? _wait;
    private (long DueAt, LogIndex By)? _cleared;
    private bool _isHolding;

    /// <summary>Wakes the requests that may go on, and returns when the wait ends at the latest.</summary>
    public Instant Run(ReplicaGroup group, TurnContext turn)
    {
        if (!IsActive(group, turn) && _isHolding)
        {
            _isHolding = false;
            group.Slot.Wake();
        }

        return _isHolding && _wait is { } wait ? wait.Until : Instant.Never;
    }

    /// <summary>Tells whether a request must wait, and remembers to wake it.</summary>
    public bool Holds(ReplicaGroup group, TurnContext turn)
    {
        bool holds = IsActive(group, turn);
        _isHolding |= holds;
        return holds;
    }

    /// <summary>Tells whether requests would have to wait.</summary>
    public bool IsActive(ReplicaGroup group, TurnContext turn)
    {
        StoreHead? head = machine.PublishedHead;
        ObserveTick(head, turn.Now);

        // A primary that lacks its arbiter's lease cannot delete, and must not delay the reads that regain it.
        if (head?.Anchor is not { } anchor || !machine.Guard!.IsActive(head.Geo, turn.Now)
            || !(IsUncounted(group, turn, head, anchor) || HasOverdueKeys(group, turn, anchor)))
        {
            _wait = null;
            return false;
        }

        Term term = group.Raft.CurrentTerm;
        if (group.AppliedId.Term != term || group.Raft.Leader.IsNone)
        {
            _wait = null;
            return true;
        }

        long count = machine.Timers.TtlProgress;
        if (_wait is not { } wait || wait.Term != term || wait.DueAt != anchor.DueAt
            || (count > wait.Count && turn.Now < wait.Until))
        {
            _wait = wait = (term, anchor.DueAt, count, turn.Now + MaxStall);
        }

        return turn.Now < wait.Until;
    }

    private void ObserveTick(StoreHead? head, Instant now)
    {
        long? leaseClock = head?.Anchor is null ? null : head.LeaseClock;
        if (leaseClock == _lastTick.LeaseClock)
        {
            return;
        }

        // A tick that was stamped before a pause and applied after it has not counted the pause. Log time advances at
        // least half as fast as the leader's monotonic clock, so three times its advance bounds when it was stamped.
        Instant at = now;
        if (head?.Anchor is { } anchor && _lastTick.Anchor is { } before && anchor.Term == before.Term)
        {
            long advance = Math.Min(anchor.TickedAt - before.TickedAt, (long)(now - _lastTick.At).TotalMilliseconds);
            at = Instant.Min(now, _lastTick.At + TimeSpan.FromMilliseconds(3 * advance));
        }

        _lastTick = (leaseClock, head?.Anchor, at);
    }

    // A leader can keep its term through an outage, as when all nodes were paused.
    private bool IsUncounted(ReplicaGroup group, TurnContext turn, StoreHead head, TimeAnchor anchor) =>
        anchor.Term != group.Raft.CurrentTerm.Value
        || turn.Now - _lastTick.At > machine.Timers.AtLeast(head.LeaseStep + TimedTick.MinDowntimeInTerm);

    private bool HasOverdueKeys(ReplicaGroup group, TurnContext turn, TimeAnchor anchor)
    {
        if (anchor.DueAt == 0)
        {
            return false;
        }

        if (_cleared?.DueAt != anchor.DueAt)
        {
            machine.Timers.Update(turn.Now);
            if (machine.Timers.MayHaveTtlBy(anchor.DueAt))
            {
                return true;
            }

            // The timers learn of a delete before it is published.
            _cleared = (anchor.DueAt, group.Raft.CommitIndex);
        }

        return group.AppliedId.Index < _cleared.Value.By;
    }
}
