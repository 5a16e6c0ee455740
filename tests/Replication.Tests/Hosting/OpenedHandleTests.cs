using Replication.Hosting;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>The handles of <c>OpenStore</c> and <c>OpenLog</c> follow a group that is placed while they are in use.
/// </summary>
[Trait("Size", "Large")]
public sealed class OpenedHandleTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Fact]
    public async Task A_store_serves_every_call_after_its_replica_has_left()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1), Member(2));
        IKeyValueStore store = cluster.Node(1).OpenStore(Store);
        IKeyValueStore twice = store.WithDurability(new(new CopyRule(2)));
        await using IAsyncEnumerator<ChangeBatch> watch = store.WatchAsync(new(KeyRange.All)).GetAsyncEnumerator();
        await watch.MoveNextAsync();

        await PlaceOnSecondNodeAsync(cluster, Store);

        Assert.All(await store.MultiGetAsync([Bytes("a"), Bytes("b")]), result => Assert.False(result.Found));
        ReadOnlyMemory<byte>[] keys = [.. Enumerable.Range(0, 5).Select(key => Bytes($"{key}"))];
        foreach (ReadOnlyMemory<byte> key in keys)
        {
            (await store.PutAsync(key, new byte[900_000])).EnsureCommitted();
        }

        Assert.True(await watch.MoveNextAsync());
        Assert.Equal("0", Text(watch.Current.Changes[0].Item.Key));
        Assert.True((await store.ScanPageAsync(default, default, 4)).Items.Count < 4);
        Assert.Equal(5, await store.EnumerateAsync("").CountAsync());
        Assert.Equal([true, false], (await store.MultiGetAsync([keys[0], Bytes("a")])).Select(result => result.Found));
        Assert.Equal(5, await store.CountAsync(""));

        KeyValueBatch batch = new KeyValueBatch().Delete(keys[0]);
        KeyValueTransaction put = new KeyValueTransaction().Then(TxnOperation.Put("k", "v"));
        Assert.Equal(RejectReason.CopyRuleUnmet, (await twice.TryDeleteAsync(keys[0])).Reason);
        Assert.Equal(RejectReason.CopyRuleUnmet, (await twice.TryCommitBatchAsync(batch, default)).Reason);
        Assert.Equal(RejectReason.CopyRuleUnmet, (await twice.TryCommitAsync(put)).Reason);
        (await store.CommitBatchAsync(batch, default)).EnsureCommitted();
        TentativeWrite write = await store.WriteTentativeAsync(put);
        Assert.Equal(TentativeState.Committed, (await store.WaitForOutcomeAsync(write)).State);
        long revision = (await store.GetAsync(Bytes("k"))).Revision;
        Assert.Single((await store.ReadChangesAsync(new(KeyRange.All) { FromRevision = revision })).Changes);
        await store.HoldHistoryAsync(1, revision, Hour);
        await store.CompactAsync(revision);

        long lease = (await store.GrantLeaseAsync(Hour)).Id;
        Assert.NotNull(await store.KeepAliveAsync(lease));
        Assert.NotNull(await store.GetLeaseAsync(lease));
        Assert.Single(await store.ListLeasesAsync());
        Assert.True(await store.RevokeLeaseAsync(lease));
        Assert.True(await store.CloseSessionAsync(await store.OpenSessionAsync()));
    }

    [Fact]
    public async Task A_log_serves_every_call_after_its_replica_has_left()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1), Member(2));
        IReplicatedLog log = cluster.Node(1).OpenLog("audit");
        IReplicatedLog twice = log.WithDurability(new(new CopyRule(2)));
        await RetryAsync(() => twice.AppendStringAsync("a"));
        await using IAsyncEnumerator<LogRecord> subscription = log.SubscribeAsync(1).GetAsyncEnumerator();
        await subscription.MoveNextAsync();
        LogCursor first = subscription.Current.Cursor;

        await PlaceOnSecondNodeAsync(cluster, "audit");

        Assert.Equal(RejectReason.CopyRuleUnmet, (await twice.TryAppendAsync(Bytes("x"))).Reason);
        (await log.AppendBatchAsync([new(Bytes("b"))])).EnsureCommitted();
        Assert.True(await subscription.MoveNextAsync());
        Assert.Equal("b", subscription.Current.ReadString());
        Assert.Equal(2, await log.ReadAsync(1).CountAsync());
        Assert.Equal("b", (await log.ReadAfterAsync(first).SingleAsync()).ReadString());
        Assert.Equal("b", (await log.SubscribeAfterAsync(first).FirstAsync()).ReadString());
        Assert.Equal(2, (await log.SeekAsync(LogStart.End)).Position);
        await log.SetRetentionAsync(new() { MaxAge = Hour });
        Assert.Equal(Hour, (await log.GetInfoAsync()).Retention.MaxAge);
        (await log.TrimAsync(2)).EnsureCommitted();

        LogConsumerClaim? claim = await log.ClaimConsumerAsync("c", "one", Hour / 60);
        Assert.True(await log.CommitConsumerAsync(claim!, subscription.Current.Cursor, release: true));
        Assert.True(await log.ResetConsumerAsync("c", LogStart.End));
        Assert.True(await log.DeleteConsumerAsync("c"));
        Assert.True(await log.CloseSessionAsync(await log.OpenSessionAsync()));
    }

    [Fact]
    public async Task A_name_has_one_handle_before_and_after_it_is_placed()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1), Member(2));
        ReplicaHost host = cluster.Node(1);
        IKeyValueStore unplaced = host.OpenStore(Store);
        Assert.Same(unplaced, host.OpenStore(Store));
        Assert.Same(host.OpenLog("audit"), host.OpenLog("audit"));
        Assert.Same(host.KeyValueStore(Store), unplaced.Traits.Leases?.Store);

        await PlaceOnSecondNodeAsync(cluster, Store);
        await PlaceOnSecondNodeAsync(cluster, "audit");

        Assert.Same(host.OpenStore(Store), host.OpenStore(Store));
        Assert.Same(host.OpenLog("audit"), host.OpenLog("audit"));

        // An access check must not read leases from a replica that may leave.
        Assert.Null(unplaced.Traits.Leases);
    }

    private static async Task PlaceOnSecondNodeAsync(TestCluster cluster, string name)
    {
        await cluster.Node(1).UpdateStoreAsync(name, 1).WaitAsync(Patience);
        await UntilAsync(() => cluster.NodesOf(name).Length == 1);
        if (cluster.NodesOf(name) is [1])
        {
            await cluster.MoveAsync(name, 1, 2);
        }
    }
}
