using Replication.Hosting;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

[Trait("Size", "Large")]
public sealed class CatalogTests
{
    [Fact]
    public async Task Concurrent_calls_in_a_new_cluster_use_one_catalog()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();

        Task<StoreInfo[]> own = Task.WhenAll(cluster.Hosts.Select(host => CreateAsync(host, $"n{host.NodeId}")));
        StoreInfo[] shared = await Task.WhenAll(cluster.Hosts.Select(host => CreateAsync(host, "a")));
        await own;

        Assert.Single(shared.Distinct());
        Assert.Single(cluster.Hosts.Select(host => host.CatalogGroup!.Id).Distinct());
        await Assert.AllAsync(
            cluster.Hosts, async host => Assert.Equal("a* audit n1* n2* n3* orders", await ListAsync(host)));
    }

    [Fact]
    public async Task A_node_that_was_down_during_delete_and_create_gets_only_the_new_store()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();
        ReplicaHost one = cluster.Node(1);
        StoreInfo old = await CreateAsync(one, "a");
        await PutAsync(one, "a", "old");
        await UntilAsync(() => cluster.DiskOf(3).List("groups").Contains(old.Id.ToString()));
        await cluster.StopNodeAsync(cluster.Node(3));

        await DeleteAsync(one, "a");
        StoreInfo created = await CreateAsync(one, "a");
        Assert.NotEqual(old.Id, created.Id);
        Assert.False(await DeleteAsync(one, "a", old.Id));
        ReplicaHost three = await cluster.StartNodeAsync(3);
        await UntilAsync(() => three.FindGroup("a")?.Id == created.Id);

        Assert.Null(await GetAsync(three, "a"));
        Assert.DoesNotContain(old.Id.ToString(), cluster.DiskOf(3).List("groups"));
        Assert.Equal(["a", "audit", Store], three.Groups);
    }

    [Fact]
    public async Task Nothing_of_a_deleted_store_applies_to_its_successor()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1));
        ReplicaHost host = cluster.Node(1);
        (KeyValueStore old, long lease, ClientSession session, SessionToken token) = await UseAsync();
        ChangeQuery query = new(KeyRange.All) { FromRevision = 2 };
        await using IAsyncEnumerator<ChangeBatch> watch = old.WatchAsync(query).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        query = query.ContinueAfter(watch.Current.Position);

        Assert.True(await host.DeleteStoreAsync("a"));
        KeyValueStore store = (await UseAsync()).Store;

        await Assert.ThrowsAsync<GroupRemovedException>(() => old.GetStringAsync("k"));
        await Assert.ThrowsAsync<GroupRemovedException>(async () =>
        {
            while (await watch.MoveNextAsync())
            {
                Assert.Empty(watch.Current.Changes);
            }
        });
        await AssertForeignAsync(store.GetStringAsync("k", ReadConsistency.Session(token)));
        await AssertForeignAsync(store.ReadChangesAsync(query).AsTask());
        Assert.Null(await store.KeepAliveAsync(lease));
        KeyValueWriteResult write = await store.TryPutAsync(Bytes("k"), Bytes("v"), session.Next());
        Assert.Equal(RejectReason.SessionExpired, write.Reason);

        // The same calls in the same order, so that counters would give the same ids.
        async Task<(KeyValueStore Store, long, ClientSession, SessionToken)> UseAsync()
        {
            await host.CreateStoreAsync("a");
            KeyValueStore created = host.KeyValueStore("a");
            LeaseInfo granted = await created.GrantLeaseAsync(TimeSpan.FromHours(1));
            ClientSession opened = await created.OpenSessionAsync();
            RequestId request = opened.Next();
            KeyValueWriteResult put = await created.TryPutAsync(Bytes("k"), Bytes("v"), request);
            Assert.Equal(WriteOutcome.Committed, put.Outcome);
            Assert.NotNull(await created.KeepAliveAsync(granted.Id));
            return (created, granted.Id, opened, put.SessionToken);
        }

        static async Task AssertForeignAsync(Task call) => Assert.Equal(
            StoreError.TokenForeign, (await Assert.ThrowsAsync<KeyValueStoreException>(() => call)).Error);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_cursor_of_a_deleted_log_fails_in_its_successor(int records)
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1));
        ReplicaHost host = cluster.Node(1);
        ReplicatedLog old = await FillAsync(2);
        LogCursor cursor = old.ReadPage(1, long.MaxValue, [], default);
        Assert.Equal(cursor, old.ReadPage(3, long.MaxValue, [], cursor));

        await host.DeleteStoreAsync("log");
        await UntilAsync(() => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > cursor.Timestamp.UnixMilliseconds);
        ReplicatedLog log = await FillAsync(records);

        Assert.Equal(
            StoreError.SessionLost,
            Assert.Throws<KeyValueStoreException>(() => log.ReadPage(3, long.MaxValue, [], cursor)).Error);

        async Task<ReplicatedLog> FillAsync(int count)
        {
            await host.CreateStoreAsync("log", GroupKind.ReplicatedLog);
            for (int i = 0; i < count; i++)
            {
                await host.ReplicatedLog("log").AppendAsync(Bytes("record"));
            }

            return host.ReplicatedLog("log");
        }
    }

    [Fact]
    public async Task Bad_calls_are_refused()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1));
        ReplicaHost host = cluster.Node(1);

        foreach (string name in (string[])["", "-a", "a b", "(catalog)", "a\n", new('a', 129)])
        {
            await Assert.ThrowsAsync<ArgumentException>(nameof(name), () => host.CreateStoreAsync(name));
        }

        await Assert.ThrowsAsync<ArgumentException>("kind", () => host.CreateStoreAsync("a", GroupKind.StateMachine));
        await AssertConflictAsync("startup definition", host.CreateStoreAsync(Store));
        await AssertConflictAsync("startup definition", host.DeleteStoreAsync(Store));
        Assert.All(await host.ListStoresAsync(), store => Assert.True(store.IsDeclared));
        await AssertConflictAsync("as a ReplicatedLog", host.CreateStoreAsync("audit"));

        await host.CreateStoreAsync(new('a', 128));
        await AssertConflictAsync("as a KeyValueStore", host.CreateStoreAsync(new('a', 128), GroupKind.ReplicatedLog));
    }

    [Fact]
    public async Task Groups_created_per_node_are_left_alone_until_they_are_added()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();
        ReplicaHost one = cluster.Node(1);
        await CreateAsync(one, "a");
        await cluster.CreateAsync(new("own", GroupKind.KeyValueStore));
        await PutAsync(one, "own", "kept");

        await AssertConflictAsync("not in the catalog", DeleteAsync(one, "own"));
        await Assert.ThrowsAsync<ArgumentException>(() => one.CreateGroupAsync(new("a", GroupKind.KeyValueStore)));
        Assert.Equal("a* audit orders own", await ListAsync(one));
        await CreateAsync(one, "own");
        Assert.Equal("kept", await GetAsync(cluster.Node(2), "own"));

        await DeleteAsync(one, "own");
        await UntilAsync(() => cluster.Hosts.All(host => !host.Groups.Contains("own")));
    }

    [Fact]
    public async Task A_full_disk_refuses_a_creation_and_admits_a_deletion()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1));
        (ReplicaHost host, InMemoryFileSystem disk) = (cluster.Node(1), cluster.DiskOf(1));
        await host.CreateStoreAsync("a");
        disk.CapacityBytes += (128 << 20) - disk.GetFreeBytes();

        // Until the node has measured its disk, a creation is committed and then fails locally.
        int attempts = 0;
        await UntilAsync(async () => await Record.ExceptionAsync(() => host.CreateStoreAsync($"b{attempts++}"))
            is QuorumUnavailableException { Reason: RejectReason.DiskFull });

        Assert.True(await host.DeleteStoreAsync("a"));
        Assert.DoesNotContain("a", host.Groups);
    }

    private static async Task AssertConflictAsync(string text, Task call)
    {
        CatalogException error = await Assert.ThrowsAsync<CatalogException>(() => call);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        Assert.Equal(CatalogError.NameConflict, error.Error);
    }
}
