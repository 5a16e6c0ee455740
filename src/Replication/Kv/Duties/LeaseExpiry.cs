using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>Runs the lease timers on every replica. On the leader, proposes expiries and advances the lease clock.
/// </summary>
/// <remarks>A committed tick of the lease clock proves a quorum. The timers stop when the next tick is overdue, or when
/// there is no leader. While keys have their own time to live, each tick is a <see cref="TimedTick"/>.</remarks>
internal sealed class LeaseExpiry(LeaseTimers timers)
{
    public const int MaxLeasesPerEntry = 1024;

    private const int MinStartupStep = 100;
    private const int MinStep = 500;

    // The shortest time in which a whole millisecond has certainly passed.
    private const int ImmediateStep = 2;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan CommitAllowance = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxQueueDelay = TimeSpan.FromSeconds(1);

    private readonly Proposers _urgent = new(new(), new());
    private readonly Proposers _first = new(new() { GoesFirst = true }, new() { GoesFirst = true });
    private long _leaseClock = -1;
    private long _dueAt;
    private Instant _tickedAt;

    /// <summary>Gets or sets whether <see cref="DowntimeHold"/> keeps other proposals waiting for these.</summary>
    public bool GoesFirst { get; set; }

    private LeaderProposer Expiries => (GoesFirst ? _first : _urgent).Expiries;

    private LeaderProposer Ticks => (GoesFirst ? _first : _urgent).Ticks;

    /// <summary>Runs a turn, and returns when it needs the next.</summary>
    /// <param name="group">The group.</param>
    /// <param name="turn">The turn.</param>
    /// <param name="head">The published head.</param>
    /// <param name="leads">Whether this node leads and has applied all earlier terms.</param>
    /// <param name="isWritable">Whether the cluster accepts keep-alives, as far as this node knows.</param>
    public Instant Run(ReplicaGroup group, TurnContext turn, StoreHead head, bool leads, bool isWritable)
    {
        Instant now = turn.Now;
        timers.Update(now);
        QuorumClock clock = timers.Clock;
        if (head.LeaseClock != _leaseClock)
        {
            (_leaseClock, _tickedAt) = (head.LeaseClock, clock.Now);
        }

        if (head.Anchor is { DueAt: long dueAt } && dueAt != _dueAt)
        {
            // The timers may have been scheduled before the downtime was published.
            _dueAt = dueAt;
            timers.StopLeading();
        }

        clock.RunUntil(isWritable ? _tickedAt + timers.AtLeast(head.LeaseStep) + CommitAllowance : clock.Now);
        if (!leads || !isWritable || head.Leases == 0)
        {
            timers.StopLeading();
            return Instant.Never;
        }

        if (now >= Expiries.ReadyAt
            && timers.TakeExpired(head, clock.Now, clock.Now + RetryDelay, MaxLeasesPerEntry) is { } due)
        {
            Expiries.Propose(group, StoreCommand.Of(StoreCommandKind.Expire, [.. due]).ToPayload());
        }

        bool isIdle = timers.Deadline == Instant.Never && timers.HasAllTimers && head.Anchor is null;
        return Instant.Min(
            isIdle ? Instant.Never : Tick(group, turn, head),
            now < Expiries.ReadyAt ? Expiries.ReadyAt : clock.When(timers.Deadline));
    }

    private Instant Tick(ReplicaGroup group, TurnContext turn, StoreHead head)
    {
        QuorumClock clock = timers.Clock;
        long step = Math.Min(head.LeaseStep, StepFrom(_tickedAt));
        bool isTimed = head.CountsDowntime && timers.MayHaveKeyTtls;
        bool isAnchored = head.Anchor is { IsAgreed: true } anchor && anchor.Term == group.Raft.CurrentTerm.Value;
        step = (isTimed ? isAnchored : head.Anchor is null) ? step : ImmediateStep;
        Instant dueAt = Instant.Max(clock.When(_tickedAt + timers.AtLeast(step)), Ticks.ReadyAt);
        if (turn.Now < dueAt)
        {
            return dueAt;
        }

        (long elapsed, long next) = (timers.Elapsed(clock.Now - _tickedAt), StepFrom(clock.Now));
        StoreCommand tick;
        if (!isTimed)
        {
            tick = StoreCommand.Of(StoreCommandKind.AdvanceLeaseClock, _leaseClock, elapsed, next);
        }
        else if (group.VoterClocks.Ask(_leaseClock, group.LogWriter.ReadLogTime(), group.Config) is { } time)
        {
            // Log time does not follow a jump that the node's guard has not accepted.
            bool isAlone = group.Raft.Membership is { IsJoint: false } members
                && members.Members.Count(member => member.Votes) == 1
                && turn.UtcUnixMilliseconds == turn.WallUnixMilliseconds;
            long maxDelay = (long)(group.Config.ElectionTimeoutMax + MaxQueueDelay).TotalMilliseconds;
            TimedTick timed = new(_leaseClock, elapsed, next, time, maxDelay, (long)(timers.Drift * 1e6), isAlone);
            tick = StoreCommand.Of(StoreCommandKind.TimedTick, timed.ToNumbers());
        }
        else
        {
            return group.VoterClocks.Deadline;
        }

        Ticks.Propose(group, tick.ToPayload());
        return Ticks.ReadyAt;
    }

    // A stop loses up to one step, and an outage can go unnoticed for one. So steps are short in a process that has
    // just started, and near the end of a lease.
    private long StepFrom(Instant start)
    {
        double uptime = (start - default(Instant)).TotalMilliseconds;
        double untilExpiry = (timers.Deadline - start).TotalMilliseconds;
        return (long)Math.Clamp(
            Math.Min(uptime / 8, Math.Max(untilExpiry / 10, MinStep)), MinStartupStep, LeaseTable.TickMilliseconds);
    }

    private sealed record Proposers(LeaderProposer Expiries, LeaderProposer Ticks);
}
