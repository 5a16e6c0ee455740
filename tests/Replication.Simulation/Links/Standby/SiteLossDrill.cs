using Replication.Geo;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Links;

/// <summary>Takes one of three healthy sites away, and bounds how long any store acknowledges no write.</summary>
internal sealed class SiteLossDrill(GeoWorld world, StandbyClients clients, StandbyOperator commands)
{
    private const int StepMilliseconds = 150;

    // A write that meets no trouble, and the steps around it.
    private const int UndisturbedMilliseconds = 700;

    // Beyond the lease: calls to the lost site time out, and the promotion reaches each group.
    private const int FailoverMilliseconds = 3_000;

    // The primary waits this long for a switchover before it calls it off.
    private const int SwitchoverMilliseconds = 7_000;

    public void Run(Site primary)
    {
        Site standby = world.OtherEnd(primary);
        Site lost = world.Sites[world.Random.Below(3)];
        bool isSwitching = world.Random.Chance(0.4) && BeginSwitchover(primary, standby);
        double drift = primary.Cluster.Config.ClockDriftMax;
        TimeSpan duration = standby.Standby!.Record.Terms.Arbiter!.LeaseDuration;
        long lease = (long)(duration.TotalMilliseconds * (1 + drift) / (1 - drift) / (1 - drift));
        long bound = isSwitching ? lease + FailoverMilliseconds + SwitchoverMilliseconds
            : lost == primary ? lease + FailoverMilliseconds
            : UndisturbedMilliseconds;
        SiteOutage outage = new(world, lost, isDown: world.Random.Chance(0.6));
        if (FindSilentStore(lost, bound, minMilliseconds: lease + 1_500) is { } store)
        {
            string role = lost == primary ? "primary" : lost == standby ? "standby" : "arbiter";
            world.East.Cluster.Violate(
                "standby-liveness",
                $"{store.Name} acknowledges no write for {bound} ms after the loss of the {role}"
                + $"{(isSwitching ? " in a switchover" : "")}. {primary.Standby}. {standby.Standby}");
        }

        primary.Cluster.Probes.Reached(isSwitching ? Probe.SiteLostWithinSwitchover
            : lost == primary ? Probe.PrimarySiteLost
            : lost == standby ? Probe.StandbySiteLost
            : Probe.ArbiterSiteLost);
        outage.End();
    }

    private bool BeginSwitchover(Site primary, Site standby)
    {
        commands.Switchover(standby);
        bool isDraining = world.RunFor(10_000, () => primary.Standby!.Role == GeoRole.Draining);
        world.RunFor(world.Random.LogBetween(1, 800));
        return isDraining;
    }

    // Writes for a minimum time, and then until every store acknowledges again.
    private SiteGroup? FindSilentStore(Site lost, long bound, long minMilliseconds)
    {
        IReadOnlyList<SiteGroup> stores = world.East.Standby!.Stores;
        long start = world.Timeline.Now;
        Dictionary<int, long> acknowledgedAt = stores.ToDictionary(store => store.Index, _ => start);
        clients.Served += Note;
        SiteGroup quietest;
        do
        {
            foreach (SiteGroup group in world.Ends.SelectMany(site => site.Standby!.Stores)
                .Where(group => group.State.Role == GeoRole.Primary))
            {
                clients.Write(group);
            }

            world.RunFor(StepMilliseconds);
            quietest = stores.MinBy(store => acknowledgedAt[store.Index])!;
        }
        while (world.Timeline.Violation is null && Silence() <= bound
            && (Since(start) < minMilliseconds || Silence() > StepMilliseconds));

        clients.Served -= Note;
        return Silence() > bound ? quietest : null;

        long Since(long moment) => (world.Timeline.Now - moment) / GeoWorld.Millisecond;

        long Silence() => Since(acknowledgedAt[quietest.Index]);

        void Note(ServedCall call)
        {
            if (call.Node.Process.Node.Cluster != lost.Cluster)
            {
                acknowledgedAt[call.Group] = world.Timeline.Now;
            }
        }
    }
}
