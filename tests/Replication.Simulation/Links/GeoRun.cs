using Replication.Geo;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Links;

/// <summary>Runs linked clusters through faults, heals them, waits until they converge, and checks the history.
/// </summary>
internal sealed class GeoRun
{
    private const int HealingSeconds = 120;

    private readonly GeoWorld _world;
    private readonly GeoClients _clients;
    private readonly GeoOperator _operator;
    private readonly EtcdClients? _etcd;

    private GeoRun(GeoWorld world)
    {
        _world = world;
        _clients = new GeoClients(world);
        _operator = new GeoOperator(world, _clients);
        _etcd = world.East.Cluster.Config.HasEtcdClients ? new EtcdClients(world) : null;
    }

    private Timeline Timeline => _world.Timeline;

    /// <summary>Runs a case. The thread must have no synchronization context.</summary>
    public static SimulationResult Execute(SimulationCase run, Action<string>? trace, RunRecording? recording)
    {
        GeoWorld world = new(run, GeoProfile.ModeOf(run.Config.Seed), trace, recording);
        GeoRun geo = new(world);
        geo.InjectFaults(run.Config.SafetyMilliseconds * GeoWorld.Millisecond);
        recording?.Healed(world.Timeline.Now);
        geo.Heal();
        SimulationResult result = geo.ResultOf(run);
        recording?.Finish(world.East.Cluster);
        return result;
    }

    private void InjectFaults(long end)
    {
        _world.BeginFaults();
        _clients.RunUntil(end);
        _etcd?.RunUntil(end);

        // The first snapshot should have something to copy.
        _world.RunFor(_world.Random.Between(500, 2_500));
        for (GeoFaults faults = new(_world, _operator); Timeline.Now < end && Timeline.Violation is null;)
        {
            faults.Step();
            _world.RunFor(_world.Random.Between(1, 2 * GeoFaults.StepMilliseconds));
        }
    }

    private void Heal()
    {
        long healedAt = Timeline.Now;
        _world.Heal();
        for (int second = 0; second < HealingSeconds && Timeline.Violation is null; second++)
        {
            _operator.Repair();
            _world.RunFor(1_000);
            if (!_clients.ReadReports() || !HasConverged())
            {
                continue;
            }

            if (_clients.LastGeoAckedAt > healedAt)
            {
                ReadFinalStates();
                return;
            }

            _clients.Write(_world.Find(GeoRole.Primary)!.Running.First(), isGeoAcked: true);
        }

        _world.East.Cluster.Violate(
            "geo-convergence",
            $"the link does not work {HealingSeconds} s after healing. {_world.East}. {_world.West}");
    }

    private bool HasConverged() => _world.Find(GeoRole.Primary) is not null
        && _world.Find(GeoRole.Standby)?.Running.All(node => node.Links.Staleness < TimeSpan.FromSeconds(3)) == true
        && _world.Ends.All(site => site.Cluster.Nodes.All(node => node.IsAlive))
        && _world.Ends.SelectMany(site => site.Running).Select(node => node.Machine.PublishedHead)
            .DistinctBy(head => (head?.HistoryId, head?.Revision, head?.Geo.Epoch)).Count() == 1;

    // No time passes, so no write that is still under way can follow these reads.
    private void ReadFinalStates()
    {
        foreach (Site site in _world.Ends)
        {
            foreach (SiteNode node in site.Running)
            {
                _clients.Read(node, "final", site, ReadConsistency.ConsistentPrefix);
                _clients.SampleRpo(node);
            }
        }

        _world.RunFor(0);
    }

    private SimulationResult ResultOf(SimulationCase run)
    {
        Verdict verdict = GeoCheck.Check(
            History.FromEvents(StateMachineHistory.EventsOf(_clients.Records)), _world.Mode != FailoverMode.Forced);
        if (verdict.Validity == Validity.Invalid && verdict.Reason.Split(": ", 2) is [var rule, var detail])
        {
            _world.East.Cluster.Violate(rule, detail);
        }

        return _world.ResultOf(run, _etcd?.Qualify(verdict) ?? verdict, _clients.Records);
    }
}
