using Replication.Cluster.Standby;
using Replication.Geo;

namespace Replication.Simulation.Links;

/// <summary>Lets a healthy standby fall behind by more than its lag limit, and then takes the primary away.</summary>
internal sealed class LagLimitDrill(GeoWorld world, StandbyClients clients, StandbyOperator commands)
{
    private const int LeaseMilliseconds = 1_500;
    private const int LimitMilliseconds = 2 * LeaseMilliseconds;

    // Longer than a failover takes when the standby has everything.
    private const int WatchMilliseconds = 8_000;

    public void Run(Site primary)
    {
        StandbySite standby = world.OtherEnd(primary).Standby!;
        TimeSpan limit = TimeSpan.FromMilliseconds(LimitMilliseconds);
        LinkArbiter terms = world.Definition.Arbiter! with
        {
            LeaseDuration = TimeSpan.FromMilliseconds(LeaseMilliseconds),
            MaxLag = limit,
        };
        commands.Update(standby.Site, new() { Arbiter = terms });
        if (!world.RunFor(15_000, () => IsArmed(standby.Record, limit)))
        {
            return;
        }

        SiteGroup copy = standby.Stores[0];
        SiteGroup source = primary.Groups[copy.Index];
        world.Network.Stalls++;
        for (int write = 0; write < 5; write++)
        {
            world.RunFor(200);
            clients.Write(source);
        }

        // Twice the limit is beyond it by any clock.
        long? written = source.Head?.Revision;
        world.RunFor(2 * LimitMilliseconds);
        bool isBehind = copy.Head?.Revision < written && IsArmed(standby.Record, limit);
        SiteOutage outage = new(world, primary, isDown: world.Random.Chance(0.5));
        if (isBehind && world.RunFor(WatchMilliseconds, () => standby.Record.IsSource))
        {
            world.East.Cluster.Violate(
                "standby-lag-limit",
                $"{standby.Site.Name} takes over by itself, although {copy.Name} is more than {limit} behind");
        }

        world.Network.Stalls--;
        outage.End();
    }

    private static bool IsArmed(StandbyRecord record, TimeSpan limit) =>
        record is { Role: GeoRole.Standby, IsArmed: true } && record.Terms.Arbiter?.MaxLag == limit;
}
