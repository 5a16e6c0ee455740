using Replication.Hosting;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

public sealed class WatchTests
{
    [Fact]
    public async Task Merged_puts_take_their_own_revisions_and_reach_a_thousand_watchers_on_all_nodes()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3);
        KeyValueStore store = await cluster.KvAsync();
        KeyValueStore[] replicas = [.. cluster.Hosts.Select(StoreClusters.Kv)];
        await store.SetAsync("first", "");
        Task<string>[] watchers = [.. Enumerable.Range(0, 1000).Select(async i =>
        {
            await using IAsyncEnumerator<ChangeBatch> watch =
                replicas[i % 3].Watch(new(KeyRange.Prefix($"{i % 10}/")) { FromRevision = 3 });
            return Show(await watch.ThroughAsync(303));
        })];

        Task<KeyValueWriteResult>[] puts;
        using (ReplicaHost.HoldCalls())
        {
            puts = [.. Enumerable.Range(0, 300).Select(i => replicas[i % 3].SetAsync($"{i % 10}/{i % 70}", $"{i}"))];
        }

        KeyValueWriteResult[] results = await Task.WhenAll(puts);
        await store.RunAsync([.. Enumerable.Range(0, 10).Select(i => Put($"{i}/end", ""))]);

        Assert.InRange(results.DistinctBy(result => result.Id).Count(), 1, 299);
        Assert.Equal(Enumerable.Range(3, 300), results.Select(result => (int)result.Revision).Order());
        ILookup<int, string> expected = Enumerable.Range(0, 300).OrderBy(i => results[i].Revision)
            .ToLookup(i => i % 10, i => $"{results[i].Revision}:{i % 10}/{i % 70}={i} ");
        Assert.All(await Task.WhenAll(watchers), (seen, i) =>
            Assert.Equal($"{string.Concat(expected[i % 10])}303:{i % 10}/end=", seen));
    }

    [Fact]
    public async Task A_stalled_watcher_blocks_nothing_and_fails_rather_than_skip_changes()
    {
        await using TestCluster cluster =
            await StoreClusters.StartAsync(1, options => options.StoreDefaults.MaxHistoryBytes = 64 << 10);
        KeyValueStore store = await cluster.KvAsync();
        await using IAsyncEnumerator<ChangeBatch> stalled = store.Watch(AllChanges), active = store.Watch(AllChanges);
        await using IAsyncEnumerator<ChangeBatch> quiet = store.Watch(new(KeyRange.Key("quiet")));
        await Task.WhenAll(stalled.NextAsync(), active.NextAsync(), quiet.NextAsync());
        Task<ChangeBatch> rare = quiet.NextAsync();

        for (int i = 0; i < 200; i++)
        {
            Assert.Single(await active.ThroughAsync((await store.SetAsync("a", new byte[1000])).Revision));
        }

        // A watcher that waits for another key has missed nothing, so compaction must not end it.
        await store.SetAsync("quiet", "1");
        Assert.Equal("202:quiet=1", Show((await rare).Changes));
        long oldest = (await RefusedAsync(StoreError.Compacted, stalled.NextAsync)).AvailableRevision;
        await using IAsyncEnumerator<ChangeBatch> resumed = store.Watch(AllChanges with { FromRevision = oldest });
        Assert.Equal(203 - oldest, (await resumed.ThroughAsync(202)).Count);
    }

    [Fact]
    public async Task Too_many_watchers_are_refused_until_one_ends()
    {
        await using TestCluster cluster =
            await StoreClusters.StartAsync(1, options => options.StoreDefaults.MaxWatchers = 1);
        KeyValueStore store = await cluster.KvAsync();
        await RefusedAsync(StoreError.FutureRevision, store.Watch(AllChanges with { FromRevision = 9 }).NextAsync);
        for (int round = 0; round < 2; round++)
        {
            await using IAsyncEnumerator<ChangeBatch> watch = store.Watch(AllChanges);
            await watch.NextAsync();
            await RefusedAsync(StoreError.TooManyWatchers, store.Watch(AllChanges).NextAsync);
            Assert.Single(await watch.ThroughAsync((await store.RunAsync(Put("a", "1"))).Revision));
        }
    }

    [Fact]
    public async Task A_waiting_watch_fails_when_its_node_stops()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        await using IAsyncEnumerator<ChangeBatch> watch = (await cluster.KvAsync()).Watch(AllChanges);
        await watch.NextAsync();
        Task waiting = watch.NextAsync();

        await cluster.StopAllAsync();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => waiting.WaitAsync(Patience));
    }
}
