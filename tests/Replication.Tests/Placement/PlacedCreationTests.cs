using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.Importing;
using Replication.Primitives;
using Replication.Tests.Catalog;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Placement;

[Trait("Size", "Large")]
public sealed class PlacedCreationTests
{
    [Fact]
    public async Task A_learner_creates_lists_and_deletes_all_partitions_as_one_name()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(3);
        ReplicaHost learner = await cluster.AddNodeAsync(4);
        string[] groups = PartitionName.GroupsOf("a", 4);

        StoreInfo[] created = await Task.WhenAll(new[] { learner, cluster.Node(1) }.Select(host =>
            RetryAsync(() => host.CreateStoreAsync("a", GroupKind.KeyValueStore, new StoreLayout { Partitions = 4 }))));

        Assert.All(groups, group =>
            Assert.Contains(cluster.HostsOf(group), host => host.FindGroup(group)!.Gate!.Format == 7));
        StoreInfo store = await cluster.CreatePlacedAsync("a", 3, 4);
        Assert.Equal([store, store], created);
        Assert.Equal((3, 4), (store.Replicas, store.Partitions));
        Assert.Equal([store], await RetryAsync(() => learner.ListStoresAsync()));
        Assert.All(groups, group => Assert.Equal(3, cluster.HostsOf(group).Length));
        await RefusedAsync(CatalogError.NameConflict, "Delete 'a'", () => DeleteAsync(learner, groups[1]));
        Assert.False(await DeleteAsync(learner, "a", new GroupId(1)));

        // Creating an unplaced store first lets the catalog follow the other groups.
        await CreateAsync(learner, "wide");
        Assert.Equal("(1 2 3 4:Learner)", MembersOfCatalog(learner));
        await DeleteAsync(learner, "a", store.Id);
        await UntilAsync(() => cluster.Hosts.All(host => host.Groups is ["wide"]));
    }

    [Fact]
    public async Task Bad_layouts_and_taken_names_are_refused()
    {
        await using TestCluster cluster =
            await PlacedCluster.StartAsync(1, options => options.GroupCommitRules["safe"] = new CopyRule(2));
        ReplicaHost host = cluster.Node(1);
        foreach ((int length, int replicas, int partitions) in
            new[] { (1, 0, 1), (1, 10, 1), (1, 1, 0), (1, 1, 1025), (119, 1, 1) })
        {
            await Assert.ThrowsAsync<ArgumentException>(
                () => cluster.CreatePlacedAsync(new('a', length), replicas, partitions));
        }

        await RefusedAsync(CatalogError.TooFewNodes, "needs 2", () => cluster.CreatePlacedAsync("a", 2));
        await RefusedAsync(CatalogError.TooFewNodes, "commit rule", () => cluster.CreatePlacedAsync("safe", 1));
        Assert.Equal(1, (await cluster.CreatePlacedAsync("a", 1, 2)).Replicas);
        await CreateAsync(host, "wide");
        await host.CreateGroupAsync(new("own", GroupKind.KeyValueStore));

        const CatalogError Taken = CatalogError.NameConflict;
        await RefusedAsync(Taken, "partitions: 2", () => cluster.CreatePlacedAsync("a", 1, 3));
        await RefusedAsync(Taken, "replicas: 1", () => cluster.CreatePlacedAsync("a", null, 2));
        await RefusedAsync(Taken, "another layout", () => CreateAsync(host, "a"));
        await RefusedAsync(Taken, "as a KeyValue", () => cluster.CreatePlacedAsync("a", 1, 2, GroupKind.ReplicatedLog));
        await RefusedAsync(Taken, "replicas: all", () => cluster.CreatePlacedAsync("wide", 1));
        await RefusedAsync(Taken, "outside the catalog", () => cluster.CreatePlacedAsync("own", 1, 2));
        await Assert.ThrowsAsync<ArgumentException>(() => host.RemoveGroupAsync("a#0/2"));
        await Assert.ThrowsAsync<ArgumentException>(() => host.RemoveGroupAsync("a"));
        await host.Placement.ProposeAsync(new SetDraining(host.NodeId, true), default);
        await RefusedAsync(CatalogError.TooFewNodes, "Node 1 is draining", () => cluster.CreatePlacedAsync("b", 1));
        Assert.Equal(["a#0/2", "a#1/2", "own", "wide"], host.Groups);
    }

    [Fact]
    public async Task The_default_replicas_grow_to_three_with_the_cluster()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        ReplicaHost host = cluster.Node(1);
        Assert.Equal(3, (await cluster.CreatePlacedAsync("a", null, 1)).Replicas);
        await RetryAsync(() => host.OpenStore("a#0/1").PutAsync("k", "early"));
        await RetryAsync(() => host.Cluster.RebalanceAsync());

        await cluster.AddNodeAsync(2);
        ReplicaHost last = await cluster.AddNodeAsync(3);

        await UntilAsync(() => last.Placement.View.Placement.Groups.Any(group => group.Nodes.Count == 3));
        Assert.Equal("early", await RetryAsync(() => last.OpenStore("a#0/1").GetStringAsync("k")));
    }

    [Fact]
    public async Task A_drain_does_not_lower_the_default_replica_count()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        await cluster.AddNodeAsync(2);
        await RetryAsync(() => cluster.Node(1).Placement.ProposeAsync(new SetDraining(new(2), true), default));

        await RefusedAsync(CatalogError.TooFewNodes, "2 is draining", () => cluster.CreatePlacedAsync("a", null, 2));
    }

    [Fact]
    public async Task A_witness_learns_the_placement_and_gets_no_replica()
    {
        await using TestCluster cluster =
            await CatalogCluster.StartAsync(Member(1), Member(2), Member(3) with { IsWitness = true });

        await RefusedAsync(CatalogError.TooFewNodes, "Node 3 is a witness", () => cluster.CreatePlacedAsync("a", 3));
        await cluster.CreatePlacedAsync("a", null, 3, GroupKind.ReplicatedLog);
        await CreateAsync(cluster.Node(1), "wide");

        Assert.Equal([1, 2], cluster.NodesOf("a#2/3"));
        Assert.Equal(
            [1, 2], cluster.Node(3).Placement.View.FindGroup("a#2/3")!.Members.Select(m => m.Id.Value).Order());
        Assert.Equal("(1 2 3:Witness)", MembersOfCatalog(cluster.Node(1)));
    }

    [Fact]
    public async Task A_reused_name_starts_above_the_epoch_of_a_partition_that_the_caller_lacks()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        ReplicaHost joined = await cluster.AddNodeAsync(2);
        await cluster.CreatePlacedAsync("a", 1, 2);
        Assert.Equal(1, joined.FindGroup(joined.Groups[0])!.Duties!.Machine.PublishedHead!.Incarnation);
        ReplicaHost holder = Assert.Single(cluster.HostsOf("a#1/2"));
        await holder.Links("a#1/2").RaiseEpochAsync(7);

        await DeleteAsync(cluster.Hosts.Single(host => host != holder), "a");
        await cluster.CreatePlacedAsync("a", 1, 3);

        Assert.All(PartitionName.GroupsOf("a", 3), group =>
            Assert.Equal(8, cluster.HostsOf(group)[0].FindGroup(group)!.Duties!.Machine.PublishedHead!.Epoch));
    }

    [Fact]
    public async Task Etcd_mode_and_placement_exclude_each_other()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        await cluster.CreatePlacedAsync("a", 1);
        await CreateAsync(cluster.Node(1), "etcd");
        await cluster.Node(1).KeyValueStore("etcd").Etcd.EnableAsync(default);
        KeyValueStore placed = cluster.Node(1).KeyValueStore("a");

        await Assert.ThrowsAsync<NotSupportedException>(() => placed.Etcd.EnableAsync(default).AsTask());
        ImportReply import = await new ImportTarget(placed).RunAsync(new(ImportStep.Check, 1, 1, 1), default);
        Assert.Contains("placed or partitioned", import.Refusal, StringComparison.Ordinal);
        await RefusedAsync(CatalogError.NameConflict, "another layout", () => cluster.CreatePlacedAsync("etcd", 1));
    }

    internal static async Task RefusedAsync(CatalogError expected, string text, Func<Task> call)
    {
        CatalogException error = await Assert.ThrowsAsync<CatalogException>(call);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        Assert.Equal(expected, error.Error);
    }
}
