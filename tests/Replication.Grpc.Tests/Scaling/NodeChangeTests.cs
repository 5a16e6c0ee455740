using Replication.Hosting;
using Replication.Raft;
using static Replication.Grpc.Tests.Scaling.Growth;

namespace Replication.Grpc.Tests.Scaling;

[Trait("Size", "Large")]
public sealed class NodeChangeTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Concurrent_additions_leave_five_voters_and_a_node_can_remove_itself(bool hasUnplacedStore)
    {
        await using TestCluster cluster =
            await StartAsync(6, hasUnplacedStore ? null : node => node.KeyValueStores.Clear());
        await cluster.CreateOrdersAsync(partitions: 1);

        Assert.False(await cluster.Transports[6].Services.IsReadyAsync());
        await Task.WhenAll(cluster.AddAsync(4), cluster.AddAsync(5), cluster.AddAsync(6));

        // A node that pauses is passed over, until a repeated call promotes it.
        await Wait.UntilAsync(async () =>
        {
            await cluster.AddAsync(6);
            return (await cluster.Client.Cluster.ListNodesAsync()).Count(node => node.Role == MemberRole.Voter) >= 5;
        });
        ClusterPlacement grown = await cluster.Client.Cluster.GetPlacementAsync();
        ClusterNode learner = Assert.Single(grown.Nodes, node => node.Role == MemberRole.Learner);
        Assert.Equal([1, 1, 1, 0, 0, 0], grown.Nodes.Select(node => node.Replicas));
        Assert.Equal(hasUnplacedStore ? 1 : 0, cluster[6].Groups.Count);
        await Wait.UntilAsync(cluster.Transports[6].Services.IsReadyAsync);

        await RepeatAsync(() => cluster[learner.Id.Value].Cluster.DrainNodeAsync(new(1)));
        await RepeatAsync(() => cluster.Client.Cluster.RemoveNodeAsync(new(1)));

        IReadOnlyList<ClusterNode> left = await cluster.Client.Cluster.ListNodesAsync();
        Assert.Equal([2, 3, 4, 5, 6], left.Select(node => node.Id.Value));
        Assert.False(await cluster.Client.Cluster.RemoveNodeAsync(new(1)));
    }

    [Fact]
    public async Task A_node_with_replicas_cannot_be_removed_and_a_dead_one_is_drained_once_there_is_room()
    {
        await using TestCluster cluster = await StartAsync(4);
        await cluster.CreateOrdersAsync(partitions: 2);
        (ClusterAdmin admin, MembershipChange removal) = (cluster.Client.Cluster, new() { Removed = [new(3)] });
        await cluster[3].DisposeAsync();

        await RefusedAsync(ClusterError.NodeNotEmpty, "node drain 3", () => admin.RemoveNodeAsync(new(3)));
        await RefusedAsync(
            ClusterError.NodeNotEmpty, "2 placed replicas", () => cluster.Client.ChangeMembershipAsync("kv", removal));
        await RefusedAsync(
            ClusterError.Refused, "chooses", () => cluster.Client.ChangeMembershipAsync("orders#0/2", removal));
        await RefusedAsync(ClusterError.Refused, "only placed", () => admin.ChangeNodesAsync(removal));
        await RefusedAsync(ClusterError.UnknownNode, "1, 2, 3", () => admin.DrainNodeAsync(new(9)));
        Assert.DoesNotContain(await admin.ListNodesAsync(), node => node.IsDraining);
        await RefusedAsync(ClusterError.Blocked, "cannot be drained", () => admin.DrainNodeAsync(new(3)));

        // A crash during an earlier addition has left a learner that never connects.
        await RepeatAsync(() => cluster.Client.ChangeMembershipAsync(
            "kv", new() { Learners = [cluster.Members[3] with { NodeId = new(8) }] }));
        await cluster.AddAsync(4);
        await cluster.UntilAsync(placement => placement.Nodes[2].Replicas == 0);
        await RepeatAsync(() => admin.RemoveNodeAsync(new(3)));

        ClusterPlacement end = await admin.GetPlacementAsync();
        Assert.Equal([(1, 2), (2, 2), (4, 2)], end.Nodes.Select(node => (node.Id.Value, node.Replicas)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Nodes_change_with_and_without_forwarding(bool forwardsWrites)
    {
        await using TestCluster cluster = await StartAsync(4, node =>
        {
            node.KeyValueStores.Add("other");
            node.Options.ForwardWrites = forwardsWrites;
        });

        await cluster.AddAsync(4);
        await cluster.Client.Cluster.RebalanceAsync();
        await RepeatAsync(() => cluster.Client.Cluster.RemoveNodeAsync(new(2)));

        await Wait.UntilAsync(() =>
            cluster[4].ListGroups().All(group => group.Status.Raft.Membership.ToString() == "(1 3 4)"));
    }

    [Fact]
    public async Task A_cluster_with_only_placed_stores_changes_the_address_of_a_node()
    {
        await using TestCluster cluster = await StartAsync(3, node => node.KeyValueStores.Clear());
        await cluster.CreateOrdersAsync(partitions: 1);
        await RefusedAsync(
            ClusterError.NodeNotEmpty, "drain 3",
            () => cluster.Client.Cluster.ChangeNodesAsync(new() { Removed = [new(3)] }));
        await Assert.ThrowsAsync<ArgumentException>(
            () => cluster.Client.Cluster.ChangeNodesAsync(new() { Learners = cluster.Members }));
        cluster.Members[2] = cluster.Members[2] with { Address = TestCluster.OnLoopback(1)[0].Address };
        await cluster[3].DisposeAsync();
        await cluster.StartNodesAsync(3);

        await RepeatAsync(() => cluster.Client.Cluster.ChangeNodesAsync(new() { Voters = [cluster.Members[2]] }));

        await Wait.UntilAsync(() => Enumerable.Range(1, 3).All(node =>
            cluster[node].Status("orders#0/1").Raft.Membership.Find(new(3)) == cluster.Members[2].InGroup()));
        await cluster[2].DisposeAsync();
        await Placement.PlacedGroups.RetryAsync(() => cluster[3].OpenStore("orders#0/1").PutAsync("k", "v"));
        Assert.Equal(cluster.Members, (await cluster.Client.Cluster.ListNodesAsync()).Select(node => node.Member));
    }

    [Fact]
    public Task A_refused_removal_leaves_the_node_active() => Wait.UntilAsync(async () =>
    {
        await using TestCluster cluster = await StartAsync(3, node =>
        {
            node.KeyValueStores.Clear();
            node.Options.IdleHeartbeatInterval = node.Options.HeartbeatInterval;
        });
        await cluster.CreateOrdersAsync(partitions: 1);
        await RepeatAsync(() => cluster.Client.DeleteStoreAsync("orders"));
        await cluster[3].DisposeAsync();
        ReplicaHost host = cluster[1];

        // A new leader takes node 3 for alive during one election timeout, so an election spoils the attempt.
        long term = 0;
        await Wait.UntilAsync(async () =>
        {
            term = Term();
            await RepeatAsync(() => host.Placement.ReadAsync(default));
            await Task.Delay(TimeSpan.FromSeconds(1));
            return term == Term();
        });
        Task<Exception?> removal = Record.ExceptionAsync(() => host.Cluster.RemoveNodeAsync(new(2))).AsTask();
        await Wait.UntilAsync(() => removal.IsCompleted || term != Term());
        if (!removal.IsCompleted
            || await removal is not QuorumUnavailableException { Reason: RejectReason.MajorityNotActive })
        {
            return false;
        }

        Assert.Equal([false, false, false], (await host.Cluster.ListNodesAsync()).Select(node => node.IsDraining));
        return true;

        long Term() => host.CatalogGroup!.Client.Status.Raft.CurrentTerm.Value;
    });

    [Fact]
    public async Task A_node_with_a_wrong_address_or_id_is_not_added()
    {
        await using TestCluster cluster = await StartAsync(4, TestCluster.PreferFirstNode);

        await RefusedAsync(
            ClusterError.Refused, $"but at {cluster.Members[3].Address}",
            () => cluster.Client.Cluster.AddNodeAsync(
                cluster.Members[3] with { Address = cluster.Members[2].Address }));
        await RefusedAsync(ClusterError.Refused, "init --join", () => cluster[1].ClusterCalls.AddAsync(
            cluster.Members[3] with { NodeId = new(7) }, (_, _) => Task.CompletedTask, TimeSpan.Zero, default));
        await RefusedAsync(
            ClusterError.Refused, "already in the cluster",
            () => cluster.Client.Cluster.AddNodeAsync(cluster.Members[3] with { NodeId = new(2) }));

        Assert.Equal(cluster.Members[..3], (await cluster.Client.Cluster.ListNodesAsync()).Select(node => node.Member));
    }
}
