using Replication.Geo;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Pages;

namespace Replication.Simulation.Links;

/// <summary>Runs a primary and its standby cluster through faults and an operator's commands. They must converge
/// afterwards and, with an arbiter, survive the loss of a site.</summary>
internal sealed class StandbyRun
{
    private const int HealingSeconds = 90;

    // After an outage of the arbiter, a standby waits about this long before it trusts an ended lease.
    private const int CalmSeconds = 8;

    private readonly GeoWorld _world;
    private readonly StandbyClients _clients;
    private readonly PrimaryOracle _oracle;
    private readonly StandbyOperator _operator;
    private readonly ScratchOperator _scratch;

    private StandbyRun(GeoWorld world)
    {
        _world = world;
        StandbySite.AddTo(world);
        _clients = new(world);
        _oracle = new(world);
        _operator = new(world, _oracle);
        _scratch = new(world, _operator);
        _clients.Served += _oracle.Served;
    }

    private Timeline Timeline => _world.Timeline;

    /// <summary>Runs a case. The thread must have no synchronization context.</summary>
    public static SimulationResult Execute(SimulationCase run, Action<string>? trace, RunRecording? recording)
    {
        FailoverMode mode = (run.Config.Seed % 7) switch
        {
            0 => FailoverMode.None,
            1 => FailoverMode.Forced,
            _ => FailoverMode.Arbiter,
        };
        GeoWorld world = new(run, mode, trace, recording);
        StandbyRun standby = new(world);
        standby.InjectFaults(run.Config.SafetyMilliseconds * GeoWorld.Millisecond);
        recording?.Healed(world.Timeline.Now);
        Verdict verdict = standby.Finish();
        recording?.Finish(world.East.Cluster);
        return world.ResultOf(run, verdict, standby._clients.Records);
    }

    private void InjectFaults(long end)
    {
        SkewClocks(_world.East.Cluster.Config);
        _world.BeginFaults();
        _clients.RunUntil(end);

        // The first snapshots should have something to copy.
        _world.RunFor(_world.Random.Between(1_000, 2_500));
        StandbyFaults faults = new(_world, _operator);
        faults.HideSwitchovers(_world.East);
        faults.InterruptClaims(_world.East);
        faults.HideSwitchovers(_world.West);
        faults.InterruptClaims(_world.West);

        // The other runs disturb the first copy. These spend more of their time with the guarantee of an arbiter.
        bool armsFirst = _world.Mode == FailoverMode.Arbiter && _world.Random.Chance(0.7);
        while (armsFirst && !_world.West.Standby!.Record.IsArmed && Timeline.Now < end / 3
            && Timeline.Violation is null)
        {
            _operator.Repair();
            _world.RunFor(500);
        }

        while (Timeline.Now < end && Timeline.Violation is null)
        {
            faults.Step();
            if (_world.East.Standby!.Scratch.Count > 0)
            {
                _scratch.Step();
            }

            _oracle.CheckLeases();
            _world.RunFor(_world.Random.Between(1, 2 * GeoFaults.StepMilliseconds));
        }

        _world.Heal();
        faults.End();
    }

    // Random rates seldom come near both bounds. Even seeds make all clocks of a site the fastest or the slowest.
    // A slow primary with a fast standby is the worst case for a lease.
    private void SkewClocks(SimulationConfig config)
    {
        foreach (Site site in _world.Sites.Where(_ => config.Seed % 2 == 0))
        {
            bool isFast = _world.Random.Chance(site == _world.East ? 0.2 : 0.8);
            int rate = config.ClockDriftPartsPerMillion * (isFast ? 1 : -1);
            foreach (SimulatedNode node in site.Cluster.Nodes)
            {
                node.Clock.SetRate(Timeline.Now, rate);
            }
        }
    }

    private Verdict Finish()
    {
        if (Converge(_world.Mode == FailoverMode.Arbiter ? CalmSeconds : 0) is { } primary
            && _world.Mode == FailoverMode.Arbiter)
        {
            new SiteLossDrill(_world, _clients, _operator).Run(primary);
            if (Converge(minSeconds: 0) is { } next && _world.Random.Chance(0.2))
            {
                new LagLimitDrill(_world, _clients, _operator).Run(next);
                Converge(minSeconds: 0);
            }
        }

        _clients.ReadFinalStates();
        return _clients.Check(_oracle.IsAlwaysGuarded);
    }

    // Returns the primary. Commands that were under way have ended, so no role is about to change.
    private Site? Converge(int minSeconds)
    {
        long healedAt = Timeline.Now;
        for (int second = 0; second < HealingSeconds && Timeline.Violation is null; second++)
        {
            _world.Ends.ToList().ForEach(_operator.Deploy);
            _operator.Repair();
            _scratch.Remove();
            _world.RunFor(1_000);
            if (_clients.ReadReports() && second >= minSeconds && !_operator.IsBusy && _scratch.IsGone
                && FindSettledPrimary() is { } primary && _clients.ConfirmAll(primary, healedAt))
            {
                return primary;
            }
        }

        _world.East.Cluster.Violate(
            "standby-convergence",
            $"the clusters disagree {HealingSeconds} s after healing. {_world.East.Standby}. {_world.West.Standby}");
        return null;
    }

    private Site? FindSettledPrimary()
    {
        if (_world.Ends.FirstOrDefault(site => site.Standby!.Role == GeoRole.Primary) is not { } primary
            || _world.Sites.Any(site => site.Cluster.Nodes.Any(node => !node.IsAlive)))
        {
            return null;
        }

        StandbySite standby = _world.OtherEnd(primary).Standby!;
        return standby.Role == GeoRole.Standby && standby.IsSettledWith(primary.Standby!)
            && standby.Stores.All(copy => IsEqual(primary.Groups[copy.Index], copy))
            ? primary
            : null;
    }

    private static bool IsEqual(SiteGroup source, SiteGroup copy) =>
        (source.State.Role, copy.State.Role) == (GeoRole.Primary, GeoRole.Standby)
        && copy.Running.All(node => node.Links.Staleness < TimeSpan.FromSeconds(3))
        && source.Running.Concat(copy.Running).Select(node => node.Head)
            .DistinctBy(head => (head?.HistoryId, head?.Revision, head?.Geo.Epoch)).Count() == 1;
}
