using Replication.Hosting;
using Replication.Kv.History;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class ReadLevelTests
{
    [Fact]
    public async Task A_cut_off_node_serves_only_the_levels_that_it_can_meet()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3, options =>
        {
            options.ReadTimeout = TimeSpan.FromSeconds(2);
            options.StoreOverrides[Store] = new() { DefaultConsistency = "bounded:1ms,prefix" };
        });
        ReplicaHost follower = await cluster.FollowerAsync();
        (KeyValueStore leader, KeyValueStore store) = (await cluster.KvAsync(), follower.Kv());
        ReadConsistency seen = ReadConsistency.Session((await leader.RunAsync(Put("a", "1"))).SessionToken);
        ReadConsistency loose = ReadConsistency.BoundedStaleness(Hour), tight = ReadConsistency.Parse("bounded:1ms");
        await Task.WhenAll(ServedAsync(seen), ServedAsync(loose));
        await using IAsyncEnumerator<ChangeBatch> patient = store.Watch(AllChanges);
        await using IAsyncEnumerator<ChangeBatch> strict = store.Watch(AllChanges with { RequireLeader = true });
        await Task.WhenAll(patient.NextAsync(), strict.NextAsync());

        cluster.Network.Isolate(follower.NodeId);
        ReadConsistency unseen = ReadConsistency.Session((await leader.SetAsync("a", "2")).SessionToken);
        await Task.Delay(30);

        Task<KeyValueStoreException> stale = RefusedAsync(StoreError.TooStale, () => store.ReadAsync("a", tight));
        await Task.WhenAll(
            ServedAsync(seen), ServedAsync(loose), ServedAsync(ReadConsistency.Snapshot(2)),
            ServedAsync(ReadConsistency.Eventual), ServedAsync(default, ReadLevel.ConsistentPrefix),
            ServedAsync(unseen.WithFallback(tight, ReadConsistency.Eventual), ReadLevel.Eventual),
            ServedAsync(ReadConsistency.Linearizable.WithFallback(loose, seen), ReadLevel.BoundedStaleness),
            RefusedAsync(StoreError.SessionNotReady, () => store.DumpAsync(unseen)),
            Assert.ThrowsAsync<QuorumUnavailableException>(() => store.DumpAsync(ReadConsistency.Linearizable)),
            Assert.ThrowsAsync<QuorumUnavailableException>(strict.NextAsync));
        Assert.True((await stale).Staleness >= TimeSpan.FromMilliseconds(20));
        Assert.True((await store.ReadAsync("a", loose)).Staleness >= TimeSpan.FromSeconds(1));

        cluster.Network.Heal();
        Assert.Equal("3:a=2", Show(await patient.ThroughAsync(3)));
        Assert.Equal("a=2", await store.DumpAsync(unseen));

        async Task ServedAsync(ReadConsistency requested, ReadLevel? served = null)
        {
            Task<KeyValuePage> page = store.ReadRangeAsync(AllKeys, requested).AsTask();
            KeyValueReadResult read = await store.ReadAsync("a", requested);
            Assert.Equal((served ?? requested.Level, "1", follower.NodeId), (read.Level, Text(read.Value), read.Node));
            Assert.Equal((read.Level, 2L), ((await page).Level, (await page).Revision));
        }
    }

    [Fact]
    public async Task A_write_is_stamped_above_the_token_of_another_store()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        await cluster.CreateAsync(new GroupDefinition("other", GroupKind.KeyValueStore));
        KeyValueStore store = await cluster.KvAsync();
        StorePosition other = (await cluster.Hosts.Single().KeyValueStore("other").SetAsync("a", "1")).Position;
        other = other with { Timestamp = HybridTimestamp.FromUnixMilliseconds(other.Timestamp.UnixMilliseconds + 900) };

        TransactionResult write =
            await store.CommitAsync(Txn(Put("b", "2")), new() { Session = SessionToken.At(other) });

        Assert.True(write.Position.Timestamp > other.Timestamp);
        Assert.Equal("b=2", await store.DumpAsync(ReadConsistency.Session(SessionToken.At(other))));
    }

    [Fact]
    public async Task The_token_of_another_cluster_is_foreign_even_with_the_same_cluster_id()
    {
        await using TestCluster first = await StoreClusters.StartAsync(1), second = await StoreClusters.StartAsync(1);
        SessionToken token = (await (await first.KvAsync()).SetAsync("a", "1")).SessionToken;
        KeyValueStore store = await second.KvAsync();
        await store.SetAsync("a", "2");

        await RefusedAsync(StoreError.TokenForeign, () => store.ReadAsync("a", ReadConsistency.Session(token)));
    }

    [Fact]
    public async Task Quorum_recovery_starts_an_epoch_in_which_lost_positions_fail()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3);
        (KeyValueStore store, ReplicaHost survivor) = (await cluster.KvAsync(), await cluster.FollowerAsync());
        KeyValueWriteResult kept = await store.SetAsync("a", "kept");
        await survivor.ReadBarrierAsync(Store);
        await cluster.StopNodeAsync(survivor);
        TentativeWrite tentative = await store.WriteTentativeAsync(Txn(Put("a", "lost")));
        StorePosition lost = (await store.SettledAsync(tentative)).Position;
        long lostLease = (await store.GrantLeaseAsync(Hour)).Id;
        await cluster.StopAllAsync();

        QuorumRecovery.Execute(cluster.DiskOf(survivor.NodeId.Value), ClusterId, "test", [Store]);
        store = (await cluster.StartNodeAsync(survivor.NodeId.Value)).Kv();
        StorePosition next = (await store.SetAsync("a", "new")).Position;

        Assert.Equal((lost.Revision + RevisionGaps.Step, 1, 2), (next.Revision, lost.Epoch, next.Epoch));
        Assert.NotEqual(lostLease, (await store.GrantLeaseAsync(Hour)).Id);
        store = await cluster.RestartAllAsync();
        Assert.Equal(next.HistoryId, (await store.ReadAsync("a")).Position.HistoryId);
        CommitOptions options = new() { Session = SessionToken.At(lost) };
        await RefusedAsync(StoreError.SessionLost, () => store.DumpAsync(ReadConsistency.Session(options.Session)));
        await RefusedAsync(StoreError.SessionLost, () => store.DumpAsync(ReadConsistency.Snapshot(3, lost.HistoryId)));
        await RefusedAsync(StoreError.SessionLost, () => store.TryCommitAsync(Txn(Delete("a")), options).AsTask());
        await RefusedAsync(StoreError.SessionLost, store.Watch(AllChanges.ContinueAfter(lost)).NextAsync);
        Assert.Equal(TentativeState.Unknown, (await store.SettledAsync(tentative)).State);
        Assert.Equal("a=new", await store.DumpAsync(ReadConsistency.Session(kept.SessionToken)));
        ChangeBatch since = await store.ReadChangesAsync(AllChanges.ContinueAfter(kept.Position));
        Assert.Equal($"{next.Revision}:a=new", Show(since.Changes));
    }
}
