using Replication.Errors;
using Replication.Hosting;
using Replication.Raft.Members;
using static Replication.Grpc.Tests.Scaling.GrowingCluster;

namespace Replication.Grpc.Tests.Scaling;

public sealed class NodeChangeTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Concurrent_additions_leave_five_voters_and_a_node_can_remove_itself(bool hasUnplacedStore)
    {
        await using GrowingCluster cluster =
            await StartAsync(6, hasUnplacedStore ? null : node => node.KeyValueStores.Clear());
        await cluster.CreateAsync(partitions: 1);

        await Task.WhenAll(cluster.AddAsync(4), cluster.AddAsync(5), cluster.AddAsync(6));

        // A node that pauses is passed over, until a repeated call promotes it.
        await LoopbackCluster.UntilAsync(async () =>
        {
            await cluster.AddAsync(6);
            return (await cluster.Admin.ListNodesAsync()).Count(node => node.Role == MemberRole.Voter) >= 5;
        });
        ClusterPlacement grown = await cluster.Admin.GetPlacementAsync();
        ClusterNode learner = Assert.Single(grown.Nodes, node => node.Role == MemberRole.Learner);
        Assert.Equal([1, 1, 1, 0, 0, 0], grown.Nodes.Select(node => node.Replicas));

        await RepeatAsync(() => cluster.Nodes[learner.Id.Value].Cluster.DrainNodeAsync(new(1)));
        await RepeatAsync(() => cluster.Admin.RemoveNodeAsync(new(1)));

        IReadOnlyList<ClusterNode> left = await cluster.Admin.ListNodesAsync();
        Assert.Equal([2, 3, 4, 5, 6], left.Select(node => node.Id.Value));
        Assert.False(await cluster.Admin.RemoveNodeAsync(new(1)));
    }

    [Fact]
    public async Task A_node_with_replicas_cannot_be_removed_and_a_dead_one_is_drained_once_there_is_room()
    {
        await using GrowingCluster cluster = await StartAsync(4);
        await cluster.CreateAsync(partitions: 2);
        (ClusterAdmin admin, MembershipChange removal) = (cluster.Admin, new() { Removed = [new(3)] });
        await cluster.Nodes[3].DisposeAsync();

        await RefusedAsync(ClusterError.NodeNotEmpty, "node drain 3", () => admin.RemoveNodeAsync(new(3)));
        await RefusedAsync(
            ClusterError.NodeNotEmpty, "2 placed replicas", () => cluster.Client.ChangeMembershipAsync("kv", removal));
        await RefusedAsync(
            ClusterError.Refused, "chooses", () => cluster.Client.ChangeMembershipAsync("orders#0/2", removal));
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
    public async Task A_cluster_without_a_catalog_changes_its_nodes_and_founds_none(bool forwardsWrites)
    {
        await using GrowingCluster cluster = await StartAsync(4, node =>
        {
            node.KeyValueStores.Add("other");
            node.Options.ForwardWrites = forwardsWrites;
        });

        await cluster.AddAsync(4);
        await cluster.Admin.RebalanceAsync();
        await RepeatAsync(() => cluster.Admin.RemoveNodeAsync(new(2)));

        await LoopbackCluster.UntilAsync(() => Task.FromResult(
            cluster.Nodes[4].ListGroups().All(group => group.Status.Raft.Membership.ToString() == "(1 3 4)")));
        Assert.Null(cluster.Nodes[1].CatalogGroup);
    }

    [Fact]
    public async Task A_node_with_a_wrong_address_or_id_is_not_added()
    {
        await using GrowingCluster cluster = await StartAsync(4, LoopbackCluster.PreferFirstNode);

        await RefusedAsync(
            ClusterError.Refused, $"but at {cluster.Members[3].Address}",
            () => cluster.Admin.AddNodeAsync(cluster.Members[3] with { Address = cluster.Members[2].Address }));
        await RefusedAsync(ClusterError.Refused, "init --join", () => cluster.Nodes[1].ClusterCalls.AddAsync(
            cluster.Members[3] with { NodeId = new(7) }, (_, _) => Task.CompletedTask, TimeSpan.Zero, default));
        await RefusedAsync(
            ClusterError.Refused, "already in the cluster",
            () => cluster.Admin.AddNodeAsync(cluster.Members[3] with { NodeId = new(2) }));

        Assert.Equal(cluster.Members[..3], (await cluster.Admin.ListNodesAsync()).Select(node => node.Member));
    }
}
