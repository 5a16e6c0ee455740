using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>Runs the lease timers on every replica. On the leader, proposes expiries and advances the lease clock.
/// </summary>
internal sealed class LeaseExpiry(LeaseTimers timers)
{
    private const int MaxLeasesPerEntry = 1024;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private readonly LeaderProposer _expiries = new();
    private readonly LeaderProposer _ticks = new();
    private long _leaseClock = -1;
    private Instant _tickAt;

    public Instant Run(ReplicaGroup group, StoreHead head, Instant now, bool leads)
    {
        timers.Update(now);
        if (head.LeaseClock != _leaseClock)
        {
            (_leaseClock, _tickAt) = (head.LeaseClock, now + timers.AtLeast(LeaseTable.TickMilliseconds));
        }

        if (!leads || head.Leases == 0)
        {
            timers.StopLeading();
            return Instant.Never;
        }

        if (now >= Instant.Max(_tickAt, _ticks.ReadyAt))
        {
            _ticks.Propose(group, StoreCommand.Of(StoreCommandKind.AdvanceLeaseClock, _leaseClock).ToPayload());
        }

        if (now >= _expiries.ReadyAt && timers.TakeExpired(head, now, now + RetryDelay, MaxLeasesPerEntry) is { } due)
        {
            _expiries.Propose(group, StoreCommand.Of(StoreCommandKind.Expire, [.. due]).ToPayload());
        }

        return Instant.Min(
            Instant.Max(_tickAt, _ticks.ReadyAt), now < _expiries.ReadyAt ? _expiries.ReadyAt : timers.Deadline);
    }
}
