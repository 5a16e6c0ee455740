using Replication.Load.Delays;
using Replication.Load.Measuring;
using Replication.Load.Scenarios;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Measures latency at a fixed rate, with the distances and flushes of a cloud.</summary>
internal static class LatencyPart
{
    private const double FlushMilliseconds = 2;

    private static readonly Workload Gets = StoreParts.Gets with { Clients = new(256, 0) { Rate = 500 } };

    /// <summary>Gets the placements of nodes, with their round trips in milliseconds.</summary>
    public static (string Name, string Label, double RoundTrip)[] Distances { get; } =
    [
        ("zone", "One zone", 0.2), ("zones", "Three zones", 1), ("near", "Near regions", 20), ("far", "Far regions", 60),
    ];

    public static (string Name, string Label, Workload Load)[] Loads { get; } =
    [
        ("lone", "Put, alone", StoreParts.Puts with { Clients = new(1, 0) }),
        ("put", "Put, 1,000/s", StoreParts.Puts with { Clients = new(256, 0) { Rate = 1000 } }),
        ("get", "Get at the leader, 500/s", Gets),
        ("follower", "Get at a follower, 500/s", Gets with { Operation = StoreCall.FollowerGet }),
    ];

    public static async Task RunAsync(PartRun run)
    {
        (string Name, string Label, double RoundTrip)[] distances = run.Cases(Distances, each => each.Name);
        foreach ((string distance, _, double roundTrip) in distances)
        {
            InjectedDelays delays = new(Peer: roundTrip, Flush: FlushMilliseconds);
            run.Options = PartRun.OptionsFor(run.Count(5000)) with { Delays = delays };
            (string Name, ILoadedSystem System)[] systems =
                [.. await run.StartWithBaselineAsync(), ("etcd", await run.StartEtcdAsync())];
            await Task.WhenAll(systems.Select(each =>
                Scenario.FillAsync(each.System, "key", run.Options.PutKeys, Gets.ValueBytes, batchSize: 128)));
            if (distance == distances[0].Name)
            {
                await run.WarmUpAsync(2, [.. systems.Select(each => new Subject("", each.System, StoreParts.Gets))]);
            }

            foreach ((string name, _, Workload load) in Loads)
            {
                Subject[] subjects =
                    [.. systems.Select(each => new Subject($"{distance}-{name}/{each.Name}", each.System, load))];
                await run.CompareAsync(passes: 3, seconds: 1, subjects);

                // The margin is for the histogram's rounding.
                double floor = 0.95 * (roundTrip + (load.IsWrite ? FlushMilliseconds : 0));
                Array.ForEach(subjects, subject => PartRun.Require(
                    run.Samples[$"{subject.Figure}/p50"].Min() >= floor, $"{subject.Figure} bypassed a delay."));
            }

            await run.StopAllAsync();
        }
    }
}
