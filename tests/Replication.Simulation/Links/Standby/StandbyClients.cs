using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Links;

/// <summary>Uses every store in both clusters, and keeps a history of each for <see cref="GeoCheck"/>.</summary>
internal sealed class StandbyClients
{
    private readonly GeoWorld _world;
    private readonly SortedDictionary<int, GeoClients> _stores = [];

    public StandbyClients(GeoWorld world)
    {
        _world = world;
        foreach (SiteGroup group in world.East.Standby!.Stores)
        {
            _stores[group.Index] = new(world, group.Index, "standby");
            _stores[group.Index].Served += call => Served?.Invoke(call);
        }
    }

    /// <inheritdoc cref="GeoClients.Served"/>
    public event Action<ServedCall>? Served;

    public IReadOnlyList<OperationRecord> Records => [.. _stores.Values.SelectMany(store => store.Records)];

    /// <summary>Starts random operations until a moment. None waits for another.</summary>
    public void RunUntil(long end)
    {
        Site site = _world.Ends[_world.Random.Below(2)];
        SiteGroup group = site.Standby!.Stores[_world.Random.Below(_stores.Count)];
        GeoClients clients = _stores[group.Index];
        if (Pick(group) is { } node)
        {
            // The node's own view decides, because a stale one is what could let a former primary serve.
            bool isPrimary = node.Head!.IsPrimary;
            if (_world.Random.Chance(isPrimary ? 0.7 : 0.1))
            {
                clients.Write(node, isGeoAcked: node.Head.Geo.Links is [_] && _world.Random.Chance(0.3));
            }
            else if (isPrimary || _world.Random.Chance(0.3))
            {
                bool isStrong = _world.Random.Chance(isPrimary ? 0.8 : 0.2);
                clients.Read(
                    node, "read", site, isStrong ? ReadConsistency.Linearizable : ReadConsistency.ConsistentPrefix);
            }

            clients.SampleRpo(node);
        }

        if (_world.Timeline.Now < end)
        {
            long mean = 1000 / (_world.East.Cluster.Config.OperationsPerSecond * _stores.Count);
            _world.After(1 + _world.Random.Exponential(mean), () => RunUntil(end));
        }
    }

    public void Write(SiteGroup group, bool isGeoAcked = false)
    {
        if (Pick(group) is { } node)
        {
            _stores[group.Index].Write(node, isGeoAcked);
        }
    }

    /// <summary>Tells whether each store has confirmed a GeoAcked write since a moment. If not, starts one.</summary>
    public bool ConfirmAll(Site primary, long since)
    {
        SiteGroup[] silent = [.. primary.Standby!.Stores.Where(group => _stores[group.Index].LastGeoAckedAt <= since)];
        Array.ForEach(silent, group => Write(group, isGeoAcked: true));
        return silent is [];
    }

    /// <inheritdoc cref="GeoClients.ReadReports"/>
    public bool ReadReports() => _stores.Values.All(store => store.ReadReports());

    /// <remarks>No time passes, so no write that is still under way can follow these reads.</remarks>
    public void ReadFinalStates()
    {
        foreach (SiteGroup group in _world.Ends.SelectMany(site => site.Standby!.Stores))
        {
            foreach (SiteNode node in group.Running)
            {
                _stores[group.Index].Read(node, "final", group.Site, ReadConsistency.ConsistentPrefix);
                _stores[group.Index].Read(node, "read", group.Site, ReadConsistency.ConsistentPrefix);
                _stores[group.Index].SampleRpo(node);
            }
        }

        _world.RunFor(0);
    }

    /// <summary>Checks each store's history, and returns the worst verdict.</summary>
    public Verdict Check(bool isSinglePrimary)
    {
        List<Verdict> verdicts = [];
        foreach ((int index, GeoClients store) in _stores)
        {
            Verdict verdict =
                GeoCheck.Check(History.FromEvents(StateMachineHistory.EventsOf(store.Records)), isSinglePrimary);
            if (verdict.Validity == Validity.Invalid && verdict.Reason.Split(": ", 2) is [var rule, var detail])
            {
                _world.East.Cluster.Violate(rule, $"in {_world.East.Groups[index].Name}, {detail}");
            }

            verdicts.Add(verdict);
        }

        return verdicts.Find(verdict => verdict.Validity != Validity.Valid) ?? verdicts[0];
    }

    private static SiteNode? Pick(SiteGroup group) =>
        group.Pick(leaderChance: 0.3) is { Head: not null } node && group.Site.Standby!.Offers(group) ? node : null;
}
