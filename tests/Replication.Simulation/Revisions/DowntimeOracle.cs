using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Clocks;

namespace Replication.Simulation.Revisions;

/// <summary>Checks that an outage counts toward a key's own time to live, and toward no other lease. The history's
/// checker finds those that end early.</summary>
internal sealed class DowntimeOracle(SimulatedCluster cluster)
{
    private const long Millisecond = 1_000_000;

    // An outage that is too short to count, and the ticks around it. Long outages last well beyond this.
    private const long GraceMilliseconds = TimedTick.MinDowntimeInTerm + 2_500;

    private readonly Dictionary<long, long> _appliedAt = [];
    private Dictionary<long, (long RenewedBy, long Left)> _shared = [];
    private StoreHead? _head;
    private long _countsFrom;

    /// <summary>Tells whether a run's wall clocks met the conditions under which no time to live may end early.
    /// </summary>
    public static bool TrustsWallClocks(SimulatedCluster cluster)
    {
        int jumped = cluster.Nodes.Count(node => node.Clock.HasJumped);
        bool diverge = cluster.Config.ClockDriftMax > NodeClock.DriftMax;
        int voters = cluster.Groups[0].Founders.Members.Count(member => member.Votes);
        return cluster.ChangesMembers
            ? jumped == 0 && !diverge
            : jumped == 0 || cluster.Nodes.All(node => node.Boots == 0) || (!diverge && jumped <= (voters - 1) / 2);
    }

    /// <summary>Sees the reference replica after each entry.</summary>
    public void Applied(EngineSnapshot state, StoreHead head)
    {
        if (!cluster.Config.HasOutages)
        {
            return;
        }

        _appliedAt.TryAdd(head.Revision, cluster.Now);

        // An outage within a round trip of a store's first time to live finds no agreed time.
        if (_head?.Anchor is not { IsAgreed: true } && head.Anchor is { IsAgreed: true })
        {
            _countsFrom = cluster.Now;
        }

        var shared = state.Rows(SystemTable.Leases).Select(LeaseRow.Of).Where(lease => !lease.IsKeyTtl)
            .ToDictionary(lease => lease.Id, lease => (lease.RenewedBy, Left: lease.ExpiresAt - head.LeaseClock));
        foreach ((long id, (long renewedBy, long left)) in shared)
        {
            if (_shared.TryGetValue(id, out var before) && before.RenewedBy == renewedBy
                && before.Left - left > _head!.LeaseStep)
            {
                cluster.Violate("lease-grace", $"one entry took {before.Left - left} ms from the shared lease {id}");
            }
        }

        (_head, _shared) = (head, shared);
    }

    /// <summary>Checks the keys of the state that a linearizable read saw.</summary>
    public void Served(long invokedAt, IEnumerable<KeyValueItem> items)
    {
        // A wrong clock may keep a majority from agreeing.
        if (!cluster.Config.HasOutages || cluster.Nodes.Any(node => node.Clock.HasJumped))
        {
            return;
        }

        foreach (KeyValueItem item in items.Where(item => item.LeaseTerm < 0))
        {
            long age = (invokedAt - Math.Max(_appliedAt[item.ModRevision], _countsFrom)) / Millisecond;
            if (age + item.LeaseTerm > GraceMilliseconds)
            {
                cluster.Violate(
                    "overdue-key",
                    $"a read sees revision {item.ModRevision} after {age} ms, but its TTL is {-item.LeaseTerm} ms");
            }
        }
    }
}
