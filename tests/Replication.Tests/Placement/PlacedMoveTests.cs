using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Storage.Identity;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Placement;

[Trait("Size", "Large")]
public sealed class PlacedMoveTests
{
    // The group whose messages do not reach node 4.
    private long _withheld = -1;

    [Fact]
    public async Task A_replica_moves_away_and_back_with_every_write()
    {
        await using TestCluster cluster = await StartAsync();
        GroupId id = cluster.Node(1).FindGroup("a")!.Id;
        async Task MoveAndCheckAsync(int from, int to)
        {
            Task move = cluster.MoveAsync("a", from, to);
            int written = 0;
            do
            {
                await RetryAsync(() => cluster.Node(2).KeyValueStore("a").PutAsync($"{to}/{written}", "v"));
                written++;
                await Task.Delay(5);
            }
            while (!move.IsCompleted);

            await move;
            Assert.Equal(written, await RetryAsync(
                () => cluster.Node(to).KeyValueStore("a").EnumerateAsync($"{to}/").CountAsync().AsTask()));
            Assert.Equal("first", await GetAsync(cluster.Node(to), "a"));
            await UntilAsync(() => !cluster.DiskOf(from).List(DirectoryLayout.Groups).Contains($"{id}"));
        }

        await MoveAndCheckAsync(1, 4);
        await cluster.StopNodeAsync(cluster.Node(1));
        Assert.Empty((await cluster.StartNodeAsync(1)).Groups);
        await MoveAndCheckAsync(4, 1);

        Assert.Equal([1, 2, 3], cluster.NodesOf("a"));
        Assert.Equal("(1 2 3 4:Learner)", MembersOfCatalog(cluster.Node(1)));
        await DeleteAsync(cluster.Node(4), "a");
        Assert.True(GroupCatalog.Read(cluster.DiskOf(4)).Single(record => record.Id == id).IsRemoved);
    }

    [Fact]
    public async Task A_drain_resumes_after_all_nodes_lose_power_during_the_copy()
    {
        await using TestCluster cluster = await StartAsync();
        Volatile.Write(ref _withheld, cluster.Node(1).FindGroup("a")!.Id.Value);
        await RetryAsync(() => cluster.Node(4).Placement.ProposeAsync(new SetDraining(new(1), true), default));
        await UntilAsync(() => cluster.Node(2).Status("a").Raft.Membership.Find(new(4)) is not null);

        ReplicaHost[] hosts = [.. cluster.Hosts];
        Array.ForEach(hosts, host => cluster.Network.Isolate(host.NodeId));
        var disks = hosts.ToDictionary(host => host, host => cluster.DiskOf(host.NodeId.Value).CrashClone());
        await Task.WhenAll(hosts.Select(cluster.StopNodeAsync));
        cluster.Network.Heal();
        Volatile.Write(ref _withheld, -1);
        foreach (ReplicaHost host in hosts)
        {
            await cluster.StartNodeAsync(host.NodeId.Value, disks[host]);
        }

        await UntilAsync(() => cluster.NodesOf("a") is [2, 3, 4] && cluster.Node(4).FindGroup("a")!.Client.IsServing);
        Assert.Equal("first", await GetAsync(cluster.Node(4), "a"));
    }

    [Fact]
    public async Task A_store_that_is_deleted_during_a_move_and_an_outage_leaves_nothing_to_its_successor()
    {
        await using TestCluster cluster = await StartAsync();
        Volatile.Write(ref _withheld, cluster.Node(1).FindGroup("a")!.Id.Value);
        await cluster.StartMoveAsync("a", 1, 4);
        await UntilAsync(() => cluster.NodesOf("a").Contains(4));
        await cluster.StopNodeAsync(cluster.Node(3));

        await DeleteAsync(cluster.Node(1), "a");
        await cluster.CreatePlacedAsync("a", 3);

        Assert.Equal([1, 2, 4], cluster.NodesOf("a"));
        await cluster.StartNodeAsync(3);
        await cluster.MoveAsync("a", 1, 3);
        Assert.Null(await GetAsync(cluster.Node(3), "a"));
    }

    [Fact]
    public async Task Self_healing_replaces_a_dead_node_which_frees_its_replica_when_it_returns()
    {
        await using TestCluster cluster = await StartAsync(options =>
            (options.SelfHealing, options.ReplaceVoterAfter) = (SelfHealingMode.On, TimeSpan.FromSeconds(4)));

        await cluster.StopNodeAsync(cluster.Node(3));
        await UntilAsync(async () => !(await cluster.PlacementOfAsync("a")).IsOn(new(3)));
        await UntilAsync(() => MembersOfCatalog(cluster.Node(4)) == "(1 2 4)"
            && cluster.Node(4).FindGroup("a") is { Client.IsServing: true });

        Assert.Equal("first", await GetAsync(cluster.Node(4), "a"));
        await cluster.StartNodeAsync(3);
        await UntilAsync(() => cluster.NodesOf("a") is [1, 2, 4]);
    }

    // Store "a" is on nodes 1 to 3, and node 4 shares only the catalog with them.
    private async Task<TestCluster> StartAsync(Action<ReplicaHostOptions>? configure = null)
    {
        TestCluster cluster = await PlacedCluster.StartAsync(3, configure, transport => new FilteredPeers(transport)
        {
            Drops = (to, message) => to.Value == 4 && message.Group.Value == Volatile.Read(ref _withheld),
        });
        await cluster.CreatePlacedAsync("a", 3);
        await PutAsync(cluster.Node(1), "a", "first");
        await cluster.AddNodeAsync(4);
        return cluster;
    }
}
