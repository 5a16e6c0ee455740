using Replication.Backup;
using Replication.Hosting;
using Replication.Tests.Backup.Scheduling;
using Replication.Tests.Catalog;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Placement;

[Trait("Size", "Large")]
public sealed class StoreUpdateTests
{
    [Theory]
    [InlineData(Store)]
    [InlineData("created")]
    public async Task A_store_keeps_its_ids_and_data_when_it_is_placed_shrinks_and_grows(string name)
    {
        await using TestCluster cluster = await StartWithRecordAsync();
        GroupId id = name == Store ? GroupId.FromName(name) : (await CreateAsync(cluster.Node(1), name)).Id;
        IKeyValueStore store = cluster.Node(1).OpenStore(name);
        await RetryAsync(() => store.PutAsync("k", "v"));
        ClientSession session = await RetryAsync(() => store.OpenSessionAsync().AsTask());
        LeaseInfo lease = await RetryAsync(() => store.GrantLeaseAsync(TimeSpan.FromHours(1)).AsTask());

        await UpdateAsync(cluster, name, 1);
        int owner = cluster.NodesOf(name)[0], other = owner == 3 ? 2 : 3;
        await cluster.StopNodeAsync(cluster.Node(other));
        Assert.DoesNotContain(name, (await cluster.StartNodeAsync(other)).Groups);
        Assert.Equal("v", await RetryAsync(() => cluster.Node(other).OpenStore(name).GetStringAsync("k")));
        await cluster.MoveAsync(name, owner, other);

        Assert.NotNull(await RetryAsync(() => store.KeepAliveAsync(lease.Id).AsTask()));
        Assert.True(await RetryAsync(() => store.CloseSessionAsync(session).AsTask()));
        await UpdateAsync(cluster, name, 3);
        StoreInfo again = await CreateAsync(cluster.Node(2), name);
        Assert.Equal((id, 3), (again.Id, again.Replicas));
    }

    [Fact]
    public async Task Nodes_that_were_down_or_join_later_give_up_a_declared_store_and_can_take_it()
    {
        await using TestCluster cluster = await StartWithRecordAsync();
        await PutAsync(cluster.Node(1), Store, "v");
        await cluster.StopNodeAsync(cluster.Node(2));
        await UpdateAsync(cluster, Store, 2);

        await cluster.StartNodeAsync(2);
        await cluster.AddNodeAsync(4);
        await UntilAsync(() => cluster.NodesOf(Store) is [1, 3]);
        await UpdateAsync(cluster, Store, 4);

        Assert.Equal("v", await RetryAsync(() => cluster.Node(4).OpenStore(Store).GetStringAsync("k")));
    }

    [Fact]
    public async Task A_restore_has_the_new_count_and_no_declaration_founds_the_store_again()
    {
        MemoryStorage storage = new();
        await using (TestCluster old = await StartWithRecordAsync(Member(1)))
        {
            await PutAsync(old.Node(1), Store, "old");
            await old.Node(1).BackupAsync(storage);
            await UpdateAsync(old, Store, 1);
            await PutAsync(old.Node(1), Store, "new");
            await old.Node(1).BackupAsync(storage, new() { Incremental = true });
        }

        RestoreOptions options = new() { Members = [Member(1), Member(2)] };
        options.PlanId = (await BackupArchive.PlanRestoreAsync(storage, ClusterId, options)).Id;
        await using TestCluster cluster = new() { Configure = CatalogCluster.Configure };
        for (int node = 1; node <= 2; node++)
        {
            InMemoryFileSystem disk = new();
            await BackupArchive.RestoreAsync(storage, disk, ClusterId, Member(node), options);
            await cluster.StartNodeAsync(node, disk);
        }

        Assert.Single(cluster.NodesOf(Store));
        Assert.Equal(1, (await RetryAsync(() => cluster.Node(1).ListStoresAsync())).Single(s => s.Name == Store).Replicas);
        await cluster.UntilRecordedAsync();
        await cluster.AddNodeAsync(3);
        await UpdateAsync(cluster, Store, 3);
        Assert.Single(cluster.Hosts.Select(host => host.FindGroup(Store)!.Client.IdBase).Distinct());
        Assert.Equal("new", await RetryAsync(() => cluster.Node(3).OpenStore(Store).GetStringAsync("k")));
    }

    [Fact]
    public async Task All_partitions_change_together_and_their_moves_show_bytes()
    {
        await using TestCluster cluster = await StartWithRecordAsync(Member(1));
        ReplicaHost host = cluster.Node(1);
        await cluster.CreatePlacedAsync("a", 1, 2, GroupKind.ReplicatedLog);
        await RetryAsync(() => host.OpenLog("a#0/2").AppendStringAsync(new string('x', 100_000)));
        await RetryAsync(() => host.OpenLog("a#1/2").AppendStringAsync(new string('x', 100_000)));
        await cluster.AddNodeAsync(2);
        await UntilAsync(async () => (await host.Cluster.PlanRebalanceAsync()).Moves is [{ Bytes: >= 100_000 }]);

        await host.UpdateStoreAsync("a", 2);

        Assert.Equal([2, 2], (await host.Cluster.GetPlacementAsync()).Groups.Select(group => group.Nodes.Count));
        Assert.Equal(2, (await cluster.CreatePlacedAsync("a", 1, 2, GroupKind.ReplicatedLog)).Replicas);
    }

    [Fact]
    public async Task A_witness_leaves_a_store_that_is_placed()
    {
        await using TestCluster cluster =
            await StartWithRecordAsync(Member(1), Member(2), Member(3) with { IsWitness = true });
        await RefusedAsync<CatalogException>(cluster, Store, 3, "Node 3 is a witness");

        await UpdateAsync(cluster, Store, 2);

        Assert.Equal([1, 2], cluster.NodesOf(Store));
    }

    [Fact]
    public async Task A_group_with_hand_chosen_members_returns_to_every_node()
    {
        await using TestCluster cluster = await StartWithRecordAsync();
        await RetryAsync(() => cluster.Node(1).ChangeMembershipAsync(Store, new() { Removed = [new(3)] }));

        await UpdateAsync(cluster, Store, null);

        Assert.True(cluster.Hosts.Count(host => host.Status(Store).Raft.Membership.IsVoter(new(3))) >= 2);
    }

    [Fact]
    public async Task What_cannot_work_is_refused_and_changes_nothing()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(options =>
        {
            CatalogCluster.Configure(options);
            options.GroupCommitRules["audit"] = CopyRule.Parse("copies=2");
        });
        await cluster.UntilRecordedAsync();
        await cluster.CreatePlacedAsync("a", 1, 1);
        await RetryAsync(async () =>
        {
            await cluster.Node(1).KeyValueStore(Store).Etcd.EnableAsync(default);
            return true;
        });

        await RefusedAsync<ArgumentException>(cluster, "a", 0, "1 to 9");
        await RefusedAsync<CatalogException>(cluster, "a", 4, "3 can hold it");
        await RefusedAsync<CatalogException>(cluster, "b", 1, "no store or log 'b'");
        await RefusedAsync<CatalogException>(cluster, "a#0/1", 2, "one partition");
        await RefusedAsync<CatalogException>(cluster, "audit", 1, "commit rule");
        await RefusedAsync<ClusterException>(cluster, "a", null, "is placed");
        await RefusedAsync<ClusterException>(cluster, Store, 3, "etcd mode");

        IReadOnlyList<StoreInfo> stores = await RetryAsync(() => cluster.Node(1).ListStoresAsync());
        Assert.Equal([1, null, null], stores.Select(store => store.Replicas));
    }

    [Fact]
    public async Task A_cluster_without_the_record_refuses_the_change()
    {
        await using TestCluster cluster =
            await TestCluster.StartAsync(options => options.RefusesRecord = true, founders: [Member(1)]);

        await RefusedAsync<CatalogException>(cluster, Store, 1, "no record yet");

        Assert.Null(cluster.Node(1).CatalogGroup);
    }

    private static async Task<TestCluster> StartWithRecordAsync(params ClusterMember[] founders)
    {
        TestCluster cluster = await CatalogCluster.StartAsync(founders);
        await cluster.UntilRecordedAsync();
        return cluster;
    }

    private static async Task UpdateAsync(TestCluster cluster, string name, int? replicas)
    {
        await RetryAsync(async () =>
        {
            await cluster.Node(1).UpdateStoreAsync(name, replicas);
            return true;
        });
        await UntilAsync(() => replicas is null || cluster.NodesOf(name).Length == replicas);
    }

    private static async Task RefusedAsync<T>(TestCluster cluster, string name, int? replicas, string reason)
        where T : Exception
    {
        T error = await Assert.ThrowsAsync<T>(() => UpdateAsync(cluster, name, replicas));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }
}
