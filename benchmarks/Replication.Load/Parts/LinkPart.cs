using Replication.Geo;
using Replication.Load.Scenarios;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Measures how fast an active-active link merges keys between two clusters in different regions.</summary>
internal static class LinkPart
{
    private const double RoundTripMilliseconds = 60;
    private const string Store = "kv";
    private const string Link = "far";

    public static async Task RunAsync(PartRun run)
    {
        // The first pair of clusters shares the cores with the compiler of this process.
        await MeasureAsync(run, "warm-up", run.Baseline);
        await MeasureAsync(run, "replication", run.Tool);
        await MeasureAsync(run, "baseline", run.Baseline);
    }

    private static async Task MeasureAsync(PartRun run, string name, string build)
    {
        int keys = run.Count(100_000);
        ReplicationSystem source = await run.StartAsync(new ReplicationSystem(run.Options, build));
        ReplicationSystem target = await run.StartAsync(new ReplicationSystem(run.Options, build));
        using ReplicationClient writer = new(new() { Endpoints = { await source.LeaderAsync() } });

        // Without discovery, the count comes from the replica that has shown the last key.
        using ReplicationClient reader =
            new(new() { Endpoints = { await target.LeaderAsync() }, DiscoverMembers = false });
        (ClusterAddress from, ClusterAddress to) = (await DistantAsync(source), await DistantAsync(target));
        (GroupLinks links, IKeyValueStore copy) = (reader.Links(Store), reader.KeyValueStore(Store));
        await links.CreateActiveActiveAsync(new(Link, from, [new("key", MergeType.Register)]) { Target = to });
        for (int pass = 0; pass < run.Count(2); pass++)
        {
            await links.PauseAsync(Link);
            await CopyAsync("link-merge", $"key{pass}", () => links.ResumeAsync(Link));
        }

        await run.StopAllAsync();

        async Task CopyAsync(string figure, string prefix, Func<Task> start)
        {
            await Scenario.FillAsync(source, prefix, keys, StoreParts.Puts.ValueBytes, batchSize: 500);
            (await writer.KeyValueStore(Store).PutAsync(prefix, "last")).EnsureCommitted();

            // A checkpoint follows 5 s after heavy writes, which here are the fill and the previous copy.
            await Task.Delay(run.Seconds(5.5));
            await run.MeasureAsync($"{figure}/{name}", keys, async () =>
            {
                using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
                await start();
                while ((await links.GetStatusAsync()).IsSeeding
                    || await copy.GetStringAsync(prefix, ReadConsistency.ConsistentPrefix) is null)
                {
                    await Task.Delay(20, limit.Token);
                }
            });
            int copied = await copy.EnumerateAsync(prefix, ReadConsistency.ConsistentPrefix).CountAsync() - 1;
            PartRun.Require(copied == keys, $"A link of {name} copied {copied} of {keys} keys.");
        }
    }

    private static async Task<ClusterAddress> DistantAsync(ReplicationSystem system) =>
        new([system.Injector.Through(await system.LeaderAsync(), RoundTripMilliseconds)]);
}
