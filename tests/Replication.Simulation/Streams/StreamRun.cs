using Replication.Cluster.Levels;
using Replication.Geo;
using Replication.Simulation.Links;
using Replication.Storage.Engine;
using Replication.Testing.Checkers;
using Replication.Testing.Checkers.Streams;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Streams;

/// <summary>Runs producers and named consumers on a linked log with retention, under the faults of a
/// <see cref="GeoRun"/>.</summary>
internal sealed class StreamRun(GeoWorld world)
{
    private const int HealingSeconds = 120;
    private const int Producers = 3;
    private const int Instances = 2;

    // Longer than a request can be delayed, so that none follows the final reads.
    private const int QuietSeconds = 4;

    private static readonly string[] Consumers = ["billing", "search"];
    private readonly OperationRecorder _history = new(world.Timeline);
    private readonly GeoOperator _operator = new(world, new GeoClients(world));

    public static SimulationConfig Draw(ulong seed) => GeoProfile.Draw(seed) with { Subject = SubjectKind.Streams };

    /// <summary>Runs a case. The thread must have no synchronization context.</summary>
    public static SimulationResult Execute(SimulationCase run, Action<string>? trace, RunRecording? recording)
    {
        GeoWorld world = new(run, GeoProfile.ModeOf(run.Config.Seed), trace, recording);
        StreamRun streams = new(world);
        long end = run.Config.SafetyMilliseconds * GeoWorld.Millisecond;
        Task[] producers = streams.StartClients(end);
        streams.InjectFaults(end);
        recording?.Healed(world.Timeline.Now);
        SimulationResult result = streams.ResultOf(run, streams.Heal(producers));
        recording?.Finish(world.East.Cluster);
        return result;
    }

    private Task[] StartClients(long end)
    {
        for (int instance = 0; instance < Instances * Consumers.Length; instance++)
        {
            SimulatedConsumer consumer = new(world, _history, Consumers[instance / Instances], instance);
            _ = WatchAsync(consumer.RunAsync());
        }

        return [.. Enumerable.Range(1, Producers).Select(number =>
            WatchAsync(new SimulatedProducer(world, _history, number).RunAsync(end)))];
    }

    private async Task WatchAsync(Task client)
    {
        try
        {
            await client.ConfigureAwait(false);
        }
        catch (Exception error)
        {
            world.East.Cluster.Violate("unexpected-error", $"a client: {error}", error);
        }
    }

    private void InjectFaults(long end)
    {
        world.BeginFaults();
        world.RunFor(world.Random.Between(500, 2_500));
        for (GeoFaults faults = new(world, _operator); world.Timeline.Now < end && world.Timeline.Violation is null;)
        {
            faults.Step();
            foreach (Site site in world.Ends)
            {
                if (site.Pick(leaderChance: 0.3) is { } node)
                {
                    ReadEnd("end", site, node);
                    _ = world.RunAsync(node.Process, () => KeepRetentionAsync(node));
                }
            }

            world.RunFor(world.Random.Between(1, 2 * GeoFaults.StepMilliseconds));
        }
    }

    // Retention waits only for consumers that exist, and a failover can lose the policy.
    private async Task KeepRetentionAsync(SiteNode node)
    {
        LogInfo info = await node.Log.GetInfoAsync(ReadConsistency.ConsistentPrefix).ConfigureAwait(false);
        if (info.Retention == default && info.Consumers.Count == Consumers.Length && node.Head!.IsPrimary)
        {
            bool canWaitByDefault =
                world.Ends.All(site => site.Running.Any(each => each.Head.Has(Feature.WaitingRetention)));
            LogRetention limit = world.Random.Chance(canWaitByDefault ? 0.3 : 0.7)
                ? new() { MaxBytes = world.Random.LogBetween(1 << 10, 16 << 10) }
                : new() { MaxAge = TimeSpan.FromSeconds(1) };

            // The default wait outlasts a run under an age limit, but consumers fall behind twice a size limit.
            long? wait = canWaitByDefault && limit.MaxAge is not null ? null : 1L << 30;
            await node.Log.SetRetentionAsync(limit with { WaitUpToBytes = wait }).ConfigureAwait(false);
        }
        else if (info.FirstPosition > 1 && info.Consumers.Any(each => each.Lag > 0 && each.Lag == info.Count))
        {
            node.Process.Node.Cluster.Probes.Reached(Probe.RetentionReachedConsumer);
        }
    }

    private void ReadEnd(string name, Site site, SiteNode node) => _ = world.RunAsync(node.Process, async () =>
    {
        StateMachineRecord record =
            _history.Begin(name, HistoryValue.FromText(site.Name), node: node.Process.Node.Number);
        LogCursor end = await node.Log.SeekAsync(LogStart.End, ReadConsistency.ConsistentPrefix).ConfigureAwait(false);
        _history.End(record, StreamValues.Place(end));
    });

    // Returns whether the producers have finished, and every node knows that the consumers have too.
    private bool Heal(Task[] producers)
    {
        world.Heal();
        int quiet = 0;
        for (int second = 0; second < HealingSeconds && quiet < QuietSeconds; second++)
        {
            _operator.Repair();
            world.RunFor(1_000);
            quiet = producers.All(producer => producer.IsCompleted) && IsCopied() && IsConsumed() ? quiet + 1 : 0;
        }

        foreach (Site site in IsCopied() ? world.Ends : [])
        {
            ReadEnd("final", site, site.Running.First());
        }

        world.RunFor(0);
        return quiet > 0;
    }

    private bool IsCopied() => world.Find(GeoRole.Primary) is not null && world.Find(GeoRole.Standby) is not null
        && world.Ends.All(site => site.Cluster.Nodes.All(node => node.IsAlive))
        && world.Ends.SelectMany(site => site.Running)
            .DistinctBy(node => (node.Head?.HistoryId, node.Head?.Revision)).Count() == 1;

    private bool IsConsumed() => world.Ends.SelectMany(site => site.Running).All(node =>
        node.Log.LocalInfo?.Consumers.Count(consumer => consumer.Lag == 0) == Consumers.Length);

    private SimulationResult ResultOf(SimulationCase run, bool hasConverged)
    {
        Verdict verdict = StreamCheck.Check(History.FromEvents(StateMachineHistory.EventsOf(_history.Records)));
        if (verdict.Validity == Validity.Invalid && verdict.Reason.Split(": ", 2) is [var rule, var detail])
        {
            world.East.Cluster.Violate(rule, detail);
        }
        else if (!hasConverged)
        {
            world.East.Cluster.Violate(
                "stream-convergence",
                $"clients or the link have not finished {HealingSeconds} s after healing. {world.East}. {world.West}");
        }

        return world.ResultOf(run, verdict, _history.Records);
    }
}
