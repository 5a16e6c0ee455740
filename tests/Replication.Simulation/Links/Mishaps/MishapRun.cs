using Replication.Geo;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Pages;

namespace Replication.Simulation.Links;

/// <summary>Runs a link through rollbacks, restores, deleted links and wrong promotions. The manual's commands must
/// then lead back to a primary and an equal standby.</summary>
internal sealed class MishapRun
{
    private const int HealingSeconds = 180;

    private readonly GeoWorld _world;
    private readonly CopyOracle _oracle;
    private readonly MishapOperator _operator;
    private int _writes;
    private long _confirmedAt;

    private MishapRun(GeoWorld world)
    {
        (_world, _oracle) = (world, new(world));
        _operator = new(world, _oracle);
    }

    private Timeline Timeline => _world.Timeline;

    /// <summary>Runs a case. The thread must have no synchronization context.</summary>
    public static SimulationResult Execute(SimulationCase run, Action<string>? trace, RunRecording? recording)
    {
        FailoverMode mode = run.Config.Seed % 2 == 0 ? FailoverMode.Arbiter : FailoverMode.Forced;
        MishapRun mishaps = new(new(run, mode, trace, recording));
        mishaps.InjectFaults(run.Config.SafetyMilliseconds * GeoWorld.Millisecond, mayUnlink: run.Config.Seed % 4 < 2);
        recording?.Healed(mishaps.Timeline.Now);
        mishaps.Heal();
        CopyOracle oracle = mishaps._oracle;
        Verdict verdict = Verdict.Valid(
            $"Checked {oracle.Acknowledged} acknowledged writes, {oracle.Reported} reported ones and "
            + $"{oracle.RpoSamples} RPO samples.");
        recording?.Finish(mishaps._world.East.Cluster);
        return mishaps._world.ResultOf(run, verdict, []);
    }

    private void InjectFaults(long end, bool mayUnlink)
    {
        // A snapshot from before the link would lose it too.
        for (int second = 0; second < 30 && _world.West.Leader?.Links.Staleness is null; second++)
        {
            GeoOperator.Call(_world, _world.West, "create", links => links.CreateAsync(_world.Definition));
            _world.RunFor(1_000);
        }

        _oracle.IsGuarded = _world.Mode == FailoverMode.Arbiter && !mayUnlink;
        _world.BeginFaults();
        for (end += Timeline.Now; Timeline.Now < end && Timeline.Violation is null;)
        {
            _operator.Step(mayUnlink);
            foreach (Site site in _world.Ends)
            {
                if (site.Pick(leaderChance: 0.4) is { Head: not null } node)
                {
                    _oracle.CheckRpo(site, node);
                    if (_world.Random.Chance(site.State.Role == GeoRole.Primary ? 0.9 : 0.05))
                    {
                        Write(site, node, isGeoAcked: node.Head.Geo.Links is [_] && _world.Random.Chance(0.3));
                    }
                }
            }

            _world.RunFor(_world.Random.Between(1, 2_000 / _world.East.Cluster.Config.OperationsPerSecond));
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
            if (_world.Find(GeoRole.Standby) is null
                || _world.Find(GeoRole.Primary) is not { Leader: { } leader } primary
                || _world.Ends.Any(site => site.Leader?.Links.Status.Links is not [{ Error: null, Rpo: not null }]))
            {
                continue;
            }

            if (_confirmedAt > healedAt && _oracle.KeysOf(_world.East).SetEquals(_oracle.KeysOf(_world.West)))
            {
                return;
            }

            Write(primary, leader, isGeoAcked: true);
        }

        _world.East.Cluster.Violate(
            "geo-convergence",
            $"the link does not work {HealingSeconds} s after healing. {_world.East}. {_world.West}");
    }

    private void Write(Site site, SiteNode node, bool isGeoAcked)
    {
        (string key, long startedAt) = ($"w{_writes++}", Timeline.Now);
        _ = _world.RunAsync(node.Process, async () =>
        {
            try
            {
                await node.Store.PutAsync(
                    key, new byte[site.Cluster.Config.PaddingBytes],
                    durability: isGeoAcked ? WriteDurability.GeoAcked(GeoWorld.Link) : default).ConfigureAwait(false);
                _oracle.Acknowledge(site, key, startedAt, site.State.Epoch, isGeoAcked);
                _confirmedAt = isGeoAcked ? startedAt : _confirmedAt;
            }
            catch (KeyValueStoreException error) when (isGeoAcked && error.Error == StoreError.LinkNotFound)
            {
                // The link has just been deleted.
            }
        });
    }
}
