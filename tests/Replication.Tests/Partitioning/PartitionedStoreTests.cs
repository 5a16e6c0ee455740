using Replication.Kv.Transactions;
using Replication.Tests.Catalog;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Partitioning;

public sealed class PartitionedStoreTests : PartitionTestBase
{
    [Fact]
    public async Task Scans_are_ordered_and_each_partition_keeps_its_revision()
    {
        PartitionedStore store = await CreateStoreAsync("s", 5);
        string[] keys = [.. Enumerable.Range(0, 100).Select(i => $"k{i:d3}")];
        await Task.WhenAll(keys.Select(key => store.PutStringAsync(key, key)));
        RangeQuery query = new(KeyRange.All) { Limit = 3 };
        PartitionedPosition before = await store.GetPositionAsync();

        Assert.Equal(100, await store.CountAsync());
        Assert.Equal(Enumerable.Reverse(keys), await KeysAsync(store.EnumerateAsync(query with { Reverse = true })));
        List<string> seen = [];
        await foreach (KeyValueItem item in store.EnumerateAsync(query))
        {
            seen.Add(item.ValueAsString());
            Assert.True(await store.DeleteAsync(keys[^seen.Count]));
        }

        Assert.Equal(keys, seen);
        Assert.Empty(await KeysAsync(store.EnumerateAsync()));
        Assert.Equal(keys, await KeysAsync(store.EnumerateAtAsync(query, before)));
        Assert.Throws<ArgumentException>(() => store.EnumerateAsync(query, ReadConsistency.Snapshot(2)));
    }

    [Fact]
    public async Task A_partition_refuses_the_keys_of_another()
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        KeyValueStore first = Cluster.Node(1).KeyValueStore("s#0/2");
        (ReadOnlyMemory<byte> own, ReadOnlyMemory<byte> key) = (Bytes(KeyIn(0, 2)), Bytes(KeyIn(1, 2)));
        Func<Task>[] calls =
        [
            async () => await first.GetAsync(key),
            async () => await first.MultiGetAsync([own, key]),
            async () => await first.TryPutAsync(key, key),
            async () => await first.TryDeleteAsync(key),
            async () => await first.TryAppendAsync(key, key),
            async () => await first.TryCompareAndSetAsync(key, key, key),
            async () => await first.TryCommitBatchAsync(new KeyValueBatch().Put(own, key).Put(key, key), default),
            async () => await first.TryCommitAsync(Put(own).If(TxnCondition.Absent(key))),
            async () => await first.TryCommitAsync(Put(own).Else(TxnOperation.Increment(key))),
            async () => await first.WriteTentativeAsync(Put(key)),
        ];

        foreach (Func<Task> call in calls)
        {
            Assert.Contains("belongs to partition 's#1/2'", await RefusalAsync(call));
        }

        TxnOperation stamped = TxnOperation.Put(KeyIn(0, 2, new string('k', 20)), key).StampedAt(1);
        Assert.Contains("stamp", await RefusalAsync(() => first.RunAsync(stamped, default, default)));
        Assert.Equal(0, await store.CountAsync());
    }

    [Fact]
    public async Task A_group_that_only_has_the_name_of_a_partition_takes_every_key()
    {
        await Cluster.CreateAsync(new("s#0/2", GroupKind.KeyValueStore));

        await CatalogCluster.RetryAsync(() => Cluster.Node(1).KeyValueStore("s#0/2").PutAsync(KeyIn(1, 2), "v"));

        await Assert.ThrowsAsync<GroupNotFoundException>(() => Cluster.Node(1).OpenPartitionedStoreAsync("s"));
    }

    [Fact]
    public async Task Transactions_and_batches_stay_within_one_partition()
    {
        PartitionedStore store = await CreateStoreAsync("s", 4);
        (string a, string b) = (KeyIn(0, 4), KeyIn(1, 4));
        Func<Task>[] spanning =
        [
            async () => await store.TryCommitAsync(Put(a).Else(TxnOperation.Delete(b))),
            async () => await store.TryCommitAsync(Put(a).If(TxnCondition.Absent(b))),
            async () => await store.TryCommitAsync(Put(a).Then(TxnOperation.DeleteRange(KeyRange.Prefix(a)))),
            async () => await store.TryCommitBatchAsync(new KeyValueBatch().Put(Bytes(a), Bytes(a)).Get(Bytes(b))),
        ];
        foreach (Func<Task> call in spanning)
        {
            Assert.Contains("spans partitions", await RefusalAsync(call));
        }

        (await store.CommitAsync(Put("{7}/a").Then(TxnOperation.Put("{7}/b", "v")))).EnsureCommitted();
        var moved = await store.CommitAsync(Put("x{7}").Then(TxnOperation.DeleteRange(KeyRange.Prefix("{7}"))));

        Assert.Equal(2, moved.Results[1].Count);
        Assert.Equal(["x{7}"], await KeysAsync(store.EnumerateAsync()));
    }

    [Fact]
    public async Task A_lease_belongs_to_one_partition_also_after_a_restart()
    {
        PartitionedStore store = await CreateStoreAsync("s", 3);
        long first = (await store.Partitions[1].GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        await Cluster.StopNodeAsync(Cluster.Node(1));
        await Cluster.StartNodeAsync(1);
        store = await CatalogCluster.RetryAsync(() => Cluster.Node(1).OpenPartitionedStoreAsync("s"));
        await CatalogCluster.RetryAsync(() => store.CountAsync());
        long second = (await store.Partitions[1].GrantLeaseAsync(TimeSpan.FromHours(1))).Id;

        Assert.All([first, second], id => Assert.Same(store.Partitions[1], store.PartitionForLease(id)));
        await store.PutAsync(KeyIn(1, 3), "v", leaseId: first);
        Assert.Contains("cannot span", await RefusalAsync(() => store.PutAsync(KeyIn(2, 3), "v", leaseId: first)));
        Assert.True(await store.PartitionForLease(first).RevokeLeaseAsync(first));
        Assert.Equal(0, await store.CountAsync());
    }

    [Fact]
    public async Task Locks_and_elections_work_in_the_whole_and_in_every_partition()
    {
        PartitionedStore store = await CreateStoreAsync("s", 7);
        await using LockHandle held = await store.AcquireLockAsync("jobs/{a/%2F}", TimeSpan.FromHours(1), Patience);

        Assert.True((await store.CommitAsync(Put("{a/%2F}/x").If(TxnCondition.Exists(held.Key)))).Succeeded);
        foreach (IKeyValueStore partition in store.Partitions)
        {
            await using LockHandle led = await partition.CampaignAsync("e", "me", TimeSpan.FromHours(1), Patience);
            Assert.Equal("me", (await partition.GetLeaderAsync("e"))?.Value);
        }
    }

    [Fact]
    public async Task A_session_covers_more_partitions_than_an_ordinary_token()
    {
        const int Count = SessionToken.MaxStores + 1;
        PartitionedStore store = await CreateStoreAsync("s", Count);
        PartitionedStore writer = store.WithSession().WithDurability(WriteDurability.Quorum);
        var writes = await Task.WhenAll(Enumerable.Range(0, Count).Select(i => writer.PutAsync(KeyIn(i, Count), "v")));
        var token = PartitionedPosition.Parse($"{writer.GetSessionToken()}");
        string last = KeyIn(Count - 1, Count);

        Assert.All(writes, (write, i) => Assert.Equal(write.Revision, token.PositionOf(i).Revision));
        Assert.True(await store.WithSession(token).GetAsync(last) is { Found: true, Level: ReadLevel.Session });
        PartitionedStore ahead = store.WithSession(token.With(Count - 1, writes[^1].Position with { Revision = 99 }));
        Assert.Equal(StoreError.FutureRevision, await ErrorAsync(() => ahead.GetStringAsync(last)));
    }

    [Fact]
    public async Task A_watch_resumes_without_a_gap_in_partitions_that_had_no_change()
    {
        PartitionedStore store = await CreateStoreAsync("s", 3);
        await using var watch = store.WatchAsync(KeyRange.All).GetAsyncEnumerator(Patience);
        Assert.Empty((await NextAsync(watch)).Changes);
        await store.PutAsync(KeyIn(0, 3), "seen");
        var saved = PartitionedPosition.Parse($"{(await NextAsync(watch, batch => batch.Changes.Count > 0)).Position}");
        for (int i = 0; i < 6; i++)
        {
            await store.PutAsync(KeyIn(i / 2, 3), $"{i}");
        }

        var changes = await store.WatchAsync(KeyRange.All, saved)
            .SelectMany(batch => batch.Changes, (batch, change) => (batch.Partition, change.Item))
            .Take(6).ToListAsync(Patience);

        Assert.Equal("012345", string.Concat(changes.OrderBy(c => c.Partition).Select(c => c.Item.ValueAsString())));
    }

    [Fact]
    public async Task The_position_of_a_quiet_range_stays_ahead_of_compaction()
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        KeyRange quiet = KeyRange.Prefix("quiet/");
        await using var watch = store.WatchAsync(quiet).GetAsyncEnumerator(Patience);
        PartitionedPosition start = (await NextAsync(watch)).Position;
        await store.PutAsync(KeyIn(1, 2), "1");
        long revision = (await store.PutAsync(KeyIn(1, 2), "2")).Revision;

        var later = await NextAsync(watch, batch => batch.Position.PositionOf(1).Revision == revision);
        await store.Partitions[1].CompactAsync(revision);

        await StartAsync(store, later.Position);
        Assert.Equal(StoreError.Compacted, await ErrorAsync(() => StartAsync(store, start)));
    }

    [Fact]
    public async Task Positions_of_another_or_a_recreated_store_are_refused()
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        PartitionedPosition saved = await store.GetPositionAsync();
        PartitionedPosition narrow = await store.GetPositionAsync(KeyRange.Prefix("{a}"));
        Assert.Contains("does not cover", await RefusalAsync(() => StartAsync(store, narrow)));

        foreach ((string name, int count) in new[] { ("s", 2), ("s", 3), ("t", 2) })
        {
            await DeleteAsync("s");
            PartitionedStore other = await CreateStoreAsync(name, count);
            Assert.Equal(StoreError.TokenForeign, await ErrorAsync(() => StartAsync(other, saved)));
            Assert.Equal(StoreError.TokenForeign, await ErrorAsync(() => other.WithSession(saved).GetStringAsync("k")));
        }
    }

    private static KeyValueTransaction Put(StoreBytes key) =>
        new KeyValueTransaction().Then(TxnOperation.Put(key, "v"));

    private static ValueTask<List<string>> KeysAsync(IAsyncEnumerable<KeyValueItem> items) =>
        items.Select(item => item.KeyAsString()).ToListAsync();

    private static async Task<string> RefusalAsync(Func<Task> call) =>
        (await Assert.ThrowsAsync<ArgumentException>(call)).Message;

    private static async Task<StoreError> ErrorAsync(Func<Task> call) =>
        (await Assert.ThrowsAsync<KeyValueStoreException>(call)).Error;

    private async Task StartAsync(PartitionedStore store, PartitionedPosition after) =>
        await store.WatchAsync(KeyRange.All, after).FirstAsync(Patience);
}
