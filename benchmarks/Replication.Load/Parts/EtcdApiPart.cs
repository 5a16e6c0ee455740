using System.Diagnostics;
using Replication.Load.Etcd;
using Replication.Load.Measuring;
using Replication.Load.Scenarios;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Measures both systems with the same etcd client.</summary>
internal static class EtcdApiPart
{
    public static async Task RunAsync(PartRun run)
    {
        ReplicationSystem nodes = new(run.Options, run.Tool) { ServesEtcd = true };
        EtcdEndpoint ours = await run.StartAsync(new EtcdEndpoint(nodes, nodes.EtcdLeaderAsync, run.Options));
        EtcdSystem etcd = await run.StartEtcdAsync();
        EtcdEndpoint theirs = new(etcd, async () => (await etcd.WaitForLeaderAsync()).ClientAddress, run.Options);

        await FillAsync("key", run.Options.PutKeys);
        await CompareAsync("put", StoreParts.Puts, warmUp: 5, seconds: 2);
        await CompareAsync("get", StoreParts.Gets, warmUp: 2, seconds: 1.5);
        await Task.WhenAll(ours.CacheRevisionsAsync(), theirs.CacheRevisionsAsync());
        await CompareAsync("update", StoreParts.Puts with { Operation = StoreCall.Txn }, warmUp: 2, seconds: 2);

        await FillAsync("list", run.Count(1_000_000));
        await Task.WhenAll(ours.PrepareAsync(), theirs.PrepareAsync());
        await ListAsync(run, ours, theirs);

        Task FillAsync(string prefix, int keys) => Task.WhenAll(
            Scenario.FillAsync(ours, prefix, keys, StoreParts.Puts.ValueBytes, batchSize: 128),
            Scenario.FillAsync(theirs, prefix, keys, StoreParts.Puts.ValueBytes, batchSize: 128));

        async Task CompareAsync(string name, Workload load, double warmUp, double seconds)
        {
            Subject[] both = [new($"api-{name}/replication", ours, load), new($"api-{name}/etcd", theirs, load)];
            await run.WarmUpAsync(warmUp, both);
            await run.CompareAsync(passes: 5, seconds, both);
        }
    }

    // etcd counts the remaining keys for every page, so it is not asked for a million keys in small pages.
    private static async Task ListAsync(PartRun run, EtcdEndpoint ours, EtcdEndpoint theirs)
    {
        foreach ((EtcdEndpoint system, int keys, int pageSize) in run.InTurn(3,
            (ours, 1_000_000, 10_000), (theirs, 1_000_000, 10_000), (ours, 100_000, 10_000), (theirs, 100_000, 10_000),
            (ours, 1_000_000, 500), (ours, 100_000, 500), (theirs, 100_000, 500)))
        {
            await run.SettleAsync();
            Stopwatch clock = Stopwatch.StartNew();
            await system.ListAsync("list", run.Count(keys), pageSize);
            run.Record($"list-{keys}-{pageSize}/{system.Name}", run.Count(keys) / clock.Elapsed.TotalSeconds);
        }
    }
}
