using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>On the leader, deletes keys whose deadline has passed. In a new term, requests on every node wait for the
/// keys that became due while nobody could delete them.</summary>
internal sealed class DeadlineExpiry(KvStateMachine machine)
{
    // The wall clock can jump, so a wait for it is short.
    private const int MaxSleepMilliseconds = 1000;

    // A follower's clock may be ahead of the leader's, and a full disk may reject the deletes.
    private static readonly TimeSpan MaxFollowerWait = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxStall = TimeSpan.FromSeconds(5);

    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private Term _clearedTerm;
    private (Term Term, long Time) _cutoff;
    private (long Count, Instant Until) _progress;
    private LogIndex? _clearedBy;
    private bool _isHolding;

    public Instant Run(ReplicaGroup group, TurnContext turn, bool leads)
    {
        if (!HasBacklog(group, turn) && _isHolding)
        {
            _isHolding = false;
            group.Slot.Wake();
        }

        Instant releaseAt = _isHolding && _progress.Until > turn.Now ? _progress.Until : Instant.Never;
        return leads ? Instant.Min(releaseAt, Expire(group, turn)) : releaseAt;
    }

    /// <summary>Tells whether writes and linearizable reads must wait.</summary>
    public bool Holds(ReplicaGroup group, TurnContext turn)
    {
        bool holds = HasBacklog(group, turn);
        _isHolding |= holds;
        return holds;
    }

    private Instant Expire(ReplicaGroup group, TurnContext turn)
    {
        if (machine.Timers.Deadlines.Next is not { } next)
        {
            return Instant.Never;
        }

        long now = turn.UtcUnixMilliseconds;
        if (next > now)
        {
            return turn.Now + TimeSpan.FromMilliseconds(Math.Min(next - now, MaxSleepMilliseconds));
        }

        if (turn.Now >= _proposer.ReadyAt)
        {
            long[] due = machine.Timers.Deadlines.DueAt(now, LeaseExpiry.MaxLeasesPerEntry);
            _proposer.Propose(group, StoreCommand.Of(StoreCommandKind.Expire, due).ToPayload());
        }

        return _proposer.ReadyAt;
    }

    private bool HasBacklog(ReplicaGroup group, TurnContext turn)
    {
        // A primary that lacks its arbiter's lease cannot delete, and must not delay the reads that regain it.
        Term term = group.Raft.CurrentTerm;
        if (term == _clearedTerm || machine.PublishedHead is not { } head
            || !machine.Guard!.IsActive(head.Geo, turn.Now))
        {
            return false;
        }

        machine.Timers.Update(turn.Now);
        long count = machine.Timers.DeadlineProgress;
        if (group.AppliedId.Term != term)
        {
            // After a restart, the entries that are still to be replayed may have deadlines.
            return _clearedTerm == Term.Zero || machine.Timers.MayHaveDeadlineBy(turn.UtcUnixMilliseconds);
        }

        if (_cutoff.Term != term)
        {
            (_cutoff, _progress) = ((term, turn.UtcUnixMilliseconds), (-1, turn.Now + MaxFollowerWait));
            _clearedBy = LogIndex.Zero;
        }

        // Only the leader's clock decides what is due, so only the leader waits for as long as the deletes proceed.
        if (count > _progress.Count && group.Raft.Role == RaftRole.Leader)
        {
            _progress = (count, turn.Now + MaxStall);
        }

        // The timers learn of a delete before it is published.
        _clearedBy = machine.Timers.MayHaveDeadlineBy(_cutoff.Time) ? null : _clearedBy ?? group.Raft.CommitIndex;
        if (group.AppliedId.Index >= _clearedBy || turn.Now >= _progress.Until)
        {
            _clearedTerm = term;
        }

        return term != _clearedTerm;
    }
}
