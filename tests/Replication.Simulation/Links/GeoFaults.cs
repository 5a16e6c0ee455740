using Replication.Geo;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Links;

/// <summary>Injects the faults that concern a link. Each site also has its own plan of node faults.</summary>
internal sealed class GeoFaults(GeoWorld world, GeoOperator commands)
{
    /// <summary>The mean time between two calls of <see cref="Step"/>.</summary>
    public const int StepMilliseconds = 100;

    private readonly Dictionary<Site, long?> _snapshotsWhileSeeding = [];

    /// <summary>Draws faults and commands. Crashes are likelier during a switchover or a snapshot copy.</summary>
    public void Step()
    {
        if (world.Random.Chance(world.West.State.Version == 0 ? 0.3 : 0.08))
        {
            commands.Repair();
        }

        bool isDraining = world.Find(GeoRole.Draining) is not null;
        if (world.Random.Chance(0.02))
        {
            Cut(world);
        }

        if (world.Random.Chance(0.025))
        {
            commands.Promote(world.Find(GeoRole.Standby), isForced: false);
            MaybeStallStreams(world);
        }

        if (world.Random.Chance(0.003))
        {
            commands.Pause();
        }

        if (world.Random.Chance(0.03))
        {
            commands.Update();
        }

        foreach (Site site in world.Ends)
        {
            bool isSeeding = NoteSeeding(site);
            if (world.Random.Chance(isSeeding ? 0.08 : isDraining ? 0.03 : 0.003))
            {
                SimulatedNode? node = site.Pick(leaderChance: isSeeding ? 0 : 1)?.Process.Node;
                if (node?.IsLeader == true && site.State is { Version: > 0, Role: GeoRole.Primary or GeoRole.Standby })
                {
                    site.Cluster.Probes.Reached(
                        site.State.Role == GeoRole.Primary ? Probe.PrimaryLeaderKilled : Probe.StandbyLeaderKilled);
                }

                Crash(world, node);
            }

            if (site.State.Role == GeoRole.Primary && world.Random.Chance(0.015)
                && site.Leader is { IsStore: true, Head.Revision: var revision } leader)
            {
                site.Cluster.Write($"operator: compact to revision {revision}");
                _ = world.RunAsync(leader.Process, () => leader.Store.CompactAsync(revision).AsTask());
            }

            if (world.Mode != FailoverMode.None && site.State.Role != GeoRole.Primary
                && world.Random.Chance(world.Network.Cuts.Count > 0 ? 0.04 : 0.008))
            {
                commands.Promote(site, isForced: true);
            }
        }
    }

    private bool NoteSeeding(Site site)
    {
        bool isSeeding = site.Leader?.Head?.Progress.Seed is not null;
        long? snapshots = isSeeding ? site.Cluster.Probes[Probe.SnapshotInstalled] : null;
        if (snapshots > _snapshotsWhileSeeding.GetValueOrDefault(site))
        {
            site.Cluster.Probes.Reached(Probe.SnapshotInstalledWhileSeeding);
        }

        _snapshotsWhileSeeding[site] = snapshots;
        return isSeeding;
    }

    public static void Cut(GeoWorld world)
    {
        Site site = world.Ends[world.Random.Below(world.Ends.Count)];
        int kind = world.Random.Below(5);
        long milliseconds = world.Random.Between(300, 5_000);
        foreach (Site other in world.Sites.Where(other => other != site && world.Random.Chance(0.8)))
        {
            RegionCut[] cuts = kind switch
            {
                0 => [new(site, other)],
                1 => [new(other, site)],
                2 => [new(site, other, SparesReplies: true)],
                _ => [new(site, other), new(other, site)],
            };
            foreach (RegionCut cut in cuts)
            {
                string what = cut.SparesReplies ? "calls" : "messages";
                cut.From.Cluster.Write($"{what} to {cut.To.Name} are lost for {milliseconds} ms");
                world.Network.Cuts.Add(cut);
                world.After(milliseconds, () => world.Network.Cuts.Remove(cut));
            }
        }
    }

    /// <summary>May stop the streams, but not the calls, in the middle of a switchover that has just begun.</summary>
    public static void MaybeStallStreams(GeoWorld world) => world.Network.StallsNextDrain = world.Random.Chance(0.4);

    /// <summary>Starts that stall when the standby asks the primary to drain, so that its checks have passed.</summary>
    /// <returns>The request's delay, during which the primary takes writes that the standby does not get.</returns>
    public static long StallDrain(GeoWorld world)
    {
        if (!world.Network.StallsNextDrain)
        {
            return 0;
        }

        world.Network.StallsNextDrain = false;
        world.Network.Stalls++;
        world.After(world.Random.Between(5_000, 8_000), () => world.Network.Stalls--);
        return world.Random.Between(200, 1_000) * GeoWorld.Millisecond;
    }

    public static void Crash(GeoWorld world, SimulatedNode? node)
    {
        if (node is null)
        {
            return;
        }

        if (node.IsLeader)
        {
            node.Cluster.Probes.Reached(Probe.LeaderKilled);
        }

        Action end = world.Random.Chance(0.5) ? node.Kill : node.LosePower;
        end();
        node.StartAt(node.Cluster.Now + (world.Random.Between(50, 1_200) * GeoWorld.Millisecond));
    }
}
