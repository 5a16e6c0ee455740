using Replication.Cluster.Levels;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;

namespace Replication.Kv.Duties;

/// <summary>Runs the lease timers on every replica. On the leader, proposes expiries and advances the lease clock.
/// </summary>
/// <remarks>A committed tick of the lease clock proves a quorum. The timers stop when the next tick is overdue, or when
/// there is no leader.</remarks>
internal sealed class LeaseExpiry(LeaseTimers timers)
{
    public const int MaxLeasesPerEntry = 1024;

    private const int MinStartupStep = 100;
    private const int MinStep = 500;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan CommitAllowance = TimeSpan.FromMilliseconds(500);

    private readonly LeaderProposer _expiries = new();
    private readonly LeaderProposer _ticks = new();
    private long _leaseClock = -1;
    private Instant _tickedAt;

    /// <summary>Runs a turn, and returns when it needs the next.</summary>
    /// <param name="group">The group.</param>
    /// <param name="head">The published head.</param>
    /// <param name="now">The monotonic time.</param>
    /// <param name="leads">Whether this node leads and has applied all earlier terms.</param>
    /// <param name="isWritable">Whether the cluster accepts keep-alives, as far as this node knows.</param>
    public Instant Run(ReplicaGroup group, StoreHead head, Instant now, bool leads, bool isWritable)
    {
        timers.Update(now);
        QuorumClock clock = timers.Clock;
        if (head.LeaseClock != _leaseClock)
        {
            (_leaseClock, _tickedAt) = (head.LeaseClock, clock.Now);
        }

        clock.RunUntil(isWritable ? _tickedAt + timers.AtLeast(head.LeaseStep) + CommitAllowance : clock.Now);
        if (!leads || !isWritable || head.Leases == 0)
        {
            timers.StopLeading();
            return Instant.Never;
        }

        if (now >= _expiries.ReadyAt
            && timers.TakeExpired(head, clock.Now, clock.Now + RetryDelay, MaxLeasesPerEntry) is { } due)
        {
            _expiries.Propose(group, StoreCommand.Of(StoreCommandKind.Expire, [.. due]).ToPayload());
        }

        return Instant.Min(
            timers.Deadline == Instant.Never && timers.HasAllTimers ? Instant.Never : Tick(group, head, now),
            now < _expiries.ReadyAt ? _expiries.ReadyAt : clock.When(timers.Deadline));
    }

    private Instant Tick(ReplicaGroup group, StoreHead head, Instant now)
    {
        QuorumClock clock = timers.Clock;
        long step = head.Has(Feature.LeaseBalances) ? Math.Min(head.LeaseStep, StepFrom(_tickedAt)) : head.LeaseStep;
        Instant dueAt = Instant.Max(clock.When(_tickedAt + timers.AtLeast(step)), _ticks.ReadyAt);
        if (now < dueAt)
        {
            return dueAt;
        }

        long[] numbers = head.Has(Feature.LeaseBalances)
            ? [_leaseClock, timers.Elapsed(clock.Now - _tickedAt), StepFrom(clock.Now)]
            : [_leaseClock];
        _ticks.Propose(group, StoreCommand.Of(StoreCommandKind.AdvanceLeaseClock, numbers).ToPayload());
        return _ticks.ReadyAt;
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
}
