using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using CatalogClient = Replication.Grpc.Api.V1.Catalog.CatalogClient;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class CatalogAccessTests() : GuardedNodeTest("eu", "us")
{
    [Fact]
    public async Task Creating_needs_admin_deleting_also_write_and_a_list_shows_only_permitted_names()
    {
        Assert.True(await ReloadAsync(Policy + """
              - {principals: [app], stores: [mine], allow: [admin]}
              - {principals: [support], stores: [mine], allow: [read, write]}
            """));
        (ReplicationClient root, ReplicationClient app, ReplicationClient support) =
            (As("root"), As("app"), As("support"));

        await DeniedAsync(() => app.CreateStoreAsync("other"));
        await DeniedAsync(() => support.CreateStoreAsync("mine"));
        Assert.DoesNotContain(await root.ListStoresAsync(), store => store.IsInCatalog);
        StoreInfo mine = await app.CreateStoreAsync("mine");
        await root.CreateStoreAsync("other");

        Assert.Equal(["kv", "mine"], (await app.ListStoresAsync()).Select(store => store.Name));
        await DeniedAsync(() => app.DeleteStoreAsync("mine"));
        await DeniedAsync(() => support.DeleteStoreAsync("mine", mine.Id));
        await DeniedAsync(() => app.DeleteStoreAsync("other"));
        await DeniedAsync(() => app.UpdateStoreAsync("other", 1));
        await DeniedAsync(() => support.UpdateStoreAsync("mine", null));
        Assert.Contains(mine, await root.ListStoresAsync());
        await root.DeleteStoreAsync("mine");
        Assert.DoesNotContain(mine, await root.ListStoresAsync());
    }

    [Fact]
    public async Task Purging_needs_admin_and_write_on_each_name()
    {
        Assert.True(await ReloadAsync(Policy + """
              - {principals: [app], stores: [mine], allow: [admin]}
              - {principals: [support], stores: [mine], allow: [read, write]}
            """));
        await NewestLevel.WaitAsync(Cluster.Hosts);
        await As("root").CreateStoreAsync("mine");

        await DeniedAsync(() => As("app").PurgeAsync(["mine"]));
        await DeniedAsync(() => As("support").PurgeAsync(["mine"], new() { DryRun = true }));
        Assert.Empty((await As("root").PurgeAsync(["mine"], new() { StallTimeout = Wait.Patience })).Remaining);
    }

    [Fact]
    public async Task A_closed_connection_keeps_no_deleted_store_in_memory()
    {
        WeakReference store = await UseAndDeleteAsync();

        await Wait.UntilAsync(() =>
        {
            GC.Collect();
            return Task.FromResult(!store.IsAlive);
        });

        async Task<WeakReference> UseAndDeleteAsync()
        {
            using ReplicationClient client = As("root");
            await client.CreateStoreAsync("tenant");
            await client.KeyValueStore("tenant").GetAsync("k"u8.ToArray(), ReadConsistency.ConsistentPrefix);
            WeakReference used = new(Cluster[1].KeyValueStore("tenant"));
            await client.DeleteStoreAsync("tenant");
            return used;
        }
    }

    [Fact]
    public async Task A_store_is_not_created_if_a_member_may_not_hold_it()
    {
        Assert.True(await ReloadAsync(Policy + "residency: [{stores: [private], placement: [eu]}]"));
        ReplicationClient root = As("root");

        await DeniedAsync(() => root.CreateStoreAsync("private"), "placement in region 'us'");
        Assert.Null(Cluster[1].FindGroup("private"));
        await root.CreateStoreAsync("public");
        await DeniedAsync(() => root.CreateStoreAsync("private"), "placement in region 'us'");

        Assert.DoesNotContain(await root.ListStoresAsync(), store => store.Name == "private");
    }

    [Fact]
    public async Task A_placed_store_needs_admin_and_goes_only_to_permitted_regions()
    {
        Assert.True(await ReloadAsync(Policy + "residency: [{stores: [private], placement: [eu]}]"));
        Task<StoreInfo> CreateAsync(string user, int replicas) => As(user).CreateStoreAsync(
            "private", GroupKind.KeyValueStore, new StoreLayout { Replicas = replicas, Partitions = 3 });

        await DeniedAsync(() => CreateAsync("app", 2));
        CatalogException tooFew = await Assert.ThrowsAsync<CatalogException>(() => CreateAsync("root", 3));
        StoreInfo store = await CreateAsync("root", 2);

        Assert.Equal(CatalogError.TooFewNodes, tooFew.Error);
        Assert.Contains("Node 3 is excluded by a residency rule", tooFew.Message, StringComparison.Ordinal);
        Assert.Equal((2, 3), (store.Replicas, store.Partitions));
        Assert.Equal(0, Cluster[1].Placement.View.Placement.ReplicasOn(new(3)));
        await Assert.ThrowsAsync<CatalogException>(() => As("root").DeleteStoreAsync("private#0/3"));
        ArgumentException etcd = await Assert.ThrowsAsync<ArgumentException>(() =>
            Replication.Etcd.EtcdServer.StartAsync(
                Cluster[1], new() { Listen = new(System.Net.IPAddress.Loopback, 0), Store = "private" }));
        Assert.Contains("placed or partitioned", etcd.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_remote_handle_follows_the_name_but_its_token_does_not()
    {
        ReplicationClient root = As("root");
        RemoteKeyValueStore store = root.KeyValueStore("a");
        await root.CreateStoreAsync("a");
        TransactionResult old = await store.PutAsync("k", "old");

        await root.DeleteStoreAsync("a");
        await root.CreateStoreAsync("a");

        Assert.Null(await store.GetStringAsync("k"));
        KeyValueStoreException foreign = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.GetStringAsync("k", ReadConsistency.Session(old.SessionToken)));
        Assert.Equal(StoreError.TokenForeign, foreign.Error);
        CatalogException conflict =
            await Assert.ThrowsAsync<CatalogException>(() => root.CreateStoreAsync("a", GroupKind.ReplicatedLog));
        Assert.Equal(CatalogError.NameConflict, conflict.Error);
    }

    [Fact]
    public async Task The_server_refuses_bad_names_and_kinds()
    {
        CatalogClient client = new(RawChannel());
        CreateStoreRequest[] requests =
        [
            new(), new() { Group = "a b" }, new() { Group = new('a', 20_000) },
            new() { Group = "a", Kind = (StoreKind)3 }, new() { Group = "a", Kind = (StoreKind)257 },
        ];

        await Assert.AllAsync(requests, async request =>
        {
            RpcException error = await Assert.ThrowsAsync<RpcException>(
                () => client.CreateStoreAsync(request, Bearer("root")).ResponseAsync);
            Assert.Equal(StatusCode.InvalidArgument, error.StatusCode);
        });
    }
}
