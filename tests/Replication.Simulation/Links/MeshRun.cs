using Replication.Cluster.Levels;
using Replication.Geo;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Pages;

namespace Replication.Simulation.Links;

/// <summary>Runs an active-active link through faults, heals it, and checks that its clusters agree.</summary>
internal sealed class MeshRun(GeoWorld world)
{
    private const int HealingSeconds = 120;

    private readonly MeshClients _clients = new(world);

    /// <summary>Runs a case. The thread must have no synchronization context.</summary>
    public static SimulationResult Execute(SimulationCase run, Action<string>? trace, RunRecording? recording)
    {
        GeoWorld world = new(run, FailoverMode.None, trace, recording);
        MeshRun mesh = new(world);
        mesh.InjectFaults(run.Config.SafetyMilliseconds * GeoWorld.Millisecond);
        recording?.Healed(world.Timeline.Now);
        world.Heal();
        if (mesh.Converge() && world.Ends.All(HasTermOrigins) && world.Random.Chance(0.5))
        {
            mesh.RollBack(world.Ends[world.Random.Below(world.Ends.Count)]);
        }

        Verdict verdict = Verdict.Valid($"The clusters agree on {mesh._clients.Acknowledged} acknowledged writes.");
        SimulationResult result = world.ResultOf(run, verdict, mesh._clients.Records);
        recording?.Finish(world.East.Cluster);
        return result;
    }

    private static bool HasTermOrigins(Site site) =>
        site.Leader?.Head is { } head && FormatLevels.HasFeature(head.Format, Feature.TermOrigins);

    private void InjectFaults(long end)
    {
        world.BeginFaults();
        while (world.Timeline.Now < end && world.Timeline.Violation is null)
        {
            Site site = world.Ends[world.Random.Below(world.Ends.Count)];
            switch (world.Random.Below(200))
            {
                case < 2:
                    GeoFaults.Cut(world);
                    break;
                case < 4:
                    GeoFaults.Crash(world, site.Leader?.Process.Node);
                    break;
                case < 5:
                    GeoOperator.Call(world, site, "pause", links => links.PauseAsync(GeoWorld.Link));
                    break;
                case < 15:
                    Repair();
                    break;
                default:
                    _clients.Write(site);
                    break;
            }

            world.RunFor(1 + world.Random.Exponential(1000 / site.Cluster.Config.OperationsPerSecond));
        }
    }

    private void Repair()
    {
        Site? joining = world.Ends.Skip(1).FirstOrDefault(site => site.State.Mesh is null);
        ActiveActiveLink link = new(GeoWorld.Link, world.East.Address, MeshClients.Rules) { Target = joining?.Address };
        GeoOperator.Call(world, joining, "create", links => links.CreateActiveActiveAsync(link));
        Site? paused = world.Ends.FirstOrDefault(site => site.State.Mesh?.IsPaused == true);
        GeoOperator.Call(world, paused, "resume", links => links.ResumeAsync(GeoWorld.Link));
    }

    // The peers have merged all that the cluster loses, so every acknowledged write must still count.
    private void RollBack(Site site)
    {
        SimulatedDisk[] images = site.TakeImages();
        Write(site);
        if (!Converge())
        {
            return;
        }

        site.Cluster.Write("operator: roll back");
        site.Replace(images);
        world.RunFor(10_000, () => site.Leader is not null);
        Write(site);
        world.RunFor(4_000);
        GeoOperator.Call(world, site, "raise-epoch", links => links.RaiseEpochAsync(2));
        Converge();
    }

    private void Write(Site site)
    {
        for (int write = 0; write < 5; write++)
        {
            _clients.Write(site);
            world.RunFor(200);
        }
    }

    private bool Converge()
    {
        for (int second = 0; second < HealingSeconds && world.Timeline.Violation is null; second++)
        {
            Repair();
            world.RunFor(1_000);
            if (_clients.Acknowledged == 0)
            {
                _clients.Write(world.West);
            }
            else if (world.Ends.All(HasMergedAll))
            {
                _clients.CheckFinalStates();
                return world.Timeline.Violation is null;
            }
        }

        world.East.Cluster.Violate(
            "mesh-convergence",
            $"the link does not work {HealingSeconds} s after healing. {string.Join(". ", world.Ends)}");
        return false;
    }

    private bool HasMergedAll(Site site) => site.Running.Count(node =>
        node.Links.Status.Links.Count(link => link.Rpo < TimeSpan.FromSeconds(2)) == world.Ends.Count - 1
        && world.Ends.Where(other => other != site).SelectMany(other => other.Running).All(peer =>
            peer.Machine.PublishedHead is { Geo.Mesh.Self.Id: long id, Progress.Merge.Sequence: long end }
            && node.Machine.PublishedHead!.Progress.Merge!.Find(id)?.Cursor.Sequence == end))
        == site.Cluster.Config.Nodes;
}
