using Replication.Hosting;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class RetentionTests
{
    // An overwrite adds its old and new value, so about 10,000 bytes of history.
    private static readonly byte[] Value = new byte[5000];

    [Fact]
    public async Task History_is_trimmed_by_bytes_and_a_hold_extends_it_up_to_its_limit()
    {
        await using TestCluster cluster = await StartSmallAsync();
        KeyValueStore store = await cluster.KvAsync();
        long held = await OverwriteAsync(store, 50);
        Assert.InRange(held - await store.OldestAsync(), 15, 22);

        await store.HoldHistoryAsync(7, held, Hour);
        await OverwriteAsync(store, 40);
        store = await cluster.RestartAllAsync();
        await OverwriteAsync(store, 40);
        Assert.InRange(await store.OldestAsync(), held - 22, held);

        Assert.InRange(await OverwriteAsync(store, 50) - await store.OldestAsync(), 15, 102);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task History_shrinks_without_writes_once_a_hold_ends(bool isReleased)
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StartSmallAsync(clock);
        KeyValueStore store = await cluster.KvAsync();
        long held = await OverwriteAsync(store, 1);
        await store.HoldHistoryAsync(7, held, Hour / 4);
        long last = await OverwriteAsync(store, 50);
        Assert.InRange(await store.OldestAsync(), 1, held);

        if (isReleased)
        {
            await store.HoldHistoryAsync(7, held, TimeSpan.Zero);
        }
        else
        {
            clock.Shift(Hour / 2);
        }

        await UntilAsync(async () => last - await store.OldestAsync() is >= 15 and <= 22);
    }

    [Fact]
    public async Task An_idle_store_trims_old_history_unless_it_is_held()
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(1, time: clock);
        KeyValueStore store = await cluster.KvAsync();
        KeyValueWriteResult first = await store.SetAsync("a", "1");
        long old = await OverwriteAsync(store, 20);
        clock.Shift(Hour * 0.75);
        long held = await OverwriteAsync(store, 20), last = await OverwriteAsync(store, 20);
        await store.HoldHistoryAsync(7, held, 5 * Hour);
        Assert.Equal(1, await store.OldestAsync());

        foreach ((double hours, long oldest) in new[] { (0.75, old), (2, held), (5, last) })
        {
            // The restart skips the pause between two trims, which runs on the monotonic clock.
            clock.Shift(Hour * hours);
            store = await cluster.RestartAllAsync();
            await UntilAsync(async () => await store.OldestAsync() >= oldest);
            Assert.Equal(oldest, await store.OldestAsync());
        }

        await RefusedAsync(
            StoreError.Compacted, () => store.ReadAsync("a", ReadConsistency.Snapshot(first.Position.Timestamp)));
        Assert.Equal("1", await store.GetStringAsync("a", ReadConsistency.Snapshot(last)));
    }

    [Fact]
    public async Task Too_many_holds_are_refused_until_one_is_released()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        await store.HoldHistoryAsync(1, 1, Hour);

        await RefusedAsync(StoreError.TooManyHolds, async () =>
        {
            foreach (int[] ids in Enumerable.Range(10, 20_000).Chunk(100))
            {
                await Task.WhenAll(ids.Select(id => store.HoldHistoryAsync(id, 1, Hour).AsTask()));
            }
        });

        await store.HoldHistoryAsync(1, 1, 2 * Hour);
        await store.HoldHistoryAsync(1, 1, TimeSpan.Zero);
        await store.HoldHistoryAsync(2, 1, Hour);
    }

    [Theory]
    [InlineData("batch")]
    [InlineData("revoke")]
    [InlineData("limit")]
    public async Task An_oversized_revision_is_refused_and_its_keys_can_still_be_deleted(string method)
    {
        await using TestCluster cluster = await StoreClusters.StartWithLittleMemoryAsync();
        KeyValueStore store = await cluster.KvAsync();
        long lease = (await store.GrantLeaseAsync(Hour)).Id;
        (KeyValueBatch deletes, byte[] large) = (new(), new byte[1 << 20]);
        for (int revision = 2; revision <= 10; revision++)
        {
            await store.RunAsync(Put($"{revision}", large, leaseId: lease));
            deletes.Delete(Bytes($"{revision}"));
        }

        await RefusedAsync(StoreError.TransactionTooLarge, () => store.RunAsync(DeleteRange(KeyRange.All)));
        Assert.True(await store.ReadRangeAsync(AllKeys with { CountOnly = true }) is { Count: 9, Revision: 10 });
        await using IAsyncEnumerator<ChangeBatch> watch = store.Watch(AllChanges);
        await watch.NextAsync();
        if (method == "limit")
        {
            await UntilAsync(async () => !(await store.RunAsync(DeleteRange(KeyRange.All, 100))).Results[0].HasMore);
            Assert.Equal(9, (await watch.ThroughAsync((await store.ReadAsync("2")).Revision)).Count);
            return;
        }

        await (method == "batch"
            ? (Task)store.TryWriteAsync(deletes).AsTask()
            : store.RevokeLeaseAsync(lease).AsTask());
        await store.ExpectStateAsync(11, "");
        Assert.Equal(12, (await RefusedAsync(StoreError.Compacted, watch.NextAsync)).AvailableRevision);
        await store.SetAsync("a", "1");
        Assert.Equal("", await store.DumpAsync(ReadConsistency.Snapshot(11)));
    }

    [Fact]
    public async Task Concurrent_small_puts_over_large_values_keep_the_history()
    {
        await using TestCluster cluster = await StoreClusters.StartWithLittleMemoryAsync();
        KeyValueStore store = await cluster.KvAsync();
        for (int key = 0; key < 12; key++)
        {
            await store.SetAsync($"{key}", new byte[1 << 20]);
        }

        Task[] puts;
        using (ReplicaHost.HoldCalls())
        {
            puts = [.. Enumerable.Range(0, 12).Select(key => store.SetAsync($"{key}", ""))];
        }

        await Task.WhenAll(puts);
        Assert.Equal(1, await store.OldestAsync());
    }

    [Fact]
    public async Task Held_history_does_not_keep_deletes_from_freeing_a_full_disk()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(
            1, options => (options.CheckpointLogBytes, options.DiskReserveBytes) = (4 << 20, 64 << 20));
        KeyValueStore store = await cluster.KvAsync();
        InMemoryFileSystem disk = cluster.DiskOf(1);
        disk.CapacityBytes = 200 << 20;
        await store.HoldHistoryAsync(7, 1, Hour);
        (int keys, byte[] large) = (0, new byte[1 << 20]);
        new Random(1).NextBytes(large);
        await UntilAsync(async () =>
            (await store.TryPutAsync(Bytes($"{keys++}"), large)).Reason == RejectReason.DiskFull);

        foreach (int key in Enumerable.Range(0, keys))
        {
            await UntilAsync(async () =>
                (await store.TryCommitAsync(Txn(DeleteRange(KeyRange.Key($"{key}"))))).Outcome
                    == WriteOutcome.Committed);
        }

        await UntilAsync(async () => (await store.TryPutAsync(Bytes("a"), large)).Outcome == WriteOutcome.Committed);
    }

    [Fact]
    public async Task Memory_does_not_limit_held_history()
    {
        await using TestCluster cluster = await StoreClusters.StartWithLittleMemoryAsync();
        KeyValueStore store = await cluster.KvAsync();

        await UntilAsync(() => store.Replica.Head?.Limits.HeldBytes == store.Replica.Options.MaxHeldHistoryBytes);
    }

    private static Task<TestCluster> StartSmallAsync(TimeProvider? clock = null) => StoreClusters.StartAsync(
        1,
        options =>
        {
            options.CheckpointLogBytes = 64 << 10;
            (options.StoreDefaults.MaxHistoryBytes, options.StoreDefaults.MaxHeldHistoryBytes) = (200_000, 1_000_000);
        },
        clock);

    private static async Task<long> OverwriteAsync(KeyValueStore store, int times)
    {
        long revision = 0;
        for (int i = 0; i < times; i++)
        {
            revision = (await store.SetAsync("key", Value)).Revision;
        }

        return revision;
    }
}
