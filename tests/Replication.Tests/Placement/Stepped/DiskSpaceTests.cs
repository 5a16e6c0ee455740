using MessagePack;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;

namespace Replication.Tests.Placement.Stepped;

public sealed class DiskSpaceTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_rebalance_moves_replicas_off_full_nodes(bool hasRecord)
    {
        ModelCluster cluster = hasRecord ? ResizeTests.Start(6) : new(6);
        cluster.Create(partitions: 6);
        cluster.Groups.ForEach(group => group.Bytes = 100);

        Rebalance(cluster, capacity: 590);

        Assert.All(cluster.Nodes, node => Assert.Equal(3, node.ReplicaCount));
        Assert.Equal(9, cluster.State.CompletedMoves);
    }

    [Fact]
    public void A_full_node_gives_up_a_large_replica_although_the_counts_are_even_and_does_not_get_it_back()
    {
        ModelCluster cluster = Holding([(1, 500), (1, 600), (2, 10), (2, 10)]);

        Rebalance(cluster, capacity: 1000);
        Rebalance(cluster, capacity: 1000);

        Assert.Equal([490, 390], cluster.Nodes.Select(node => node.FreeBytes));
        Assert.Equal(2, cluster.State.CompletedMoves);
    }

    [Fact]
    public void Nearly_full_nodes_do_not_pass_a_replica_around()
    {
        ModelCluster cluster = Holding([(1, 400), (1, 400), (1, 400), (2, 590)]);

        Rebalance(cluster, capacity: 1000);

        Assert.Equal(0, cluster.State.CompletedMoves);
        BlockedMove blocked = Assert.Single(cluster[2].Agent.View().Plan().Blocked);
        Assert.Contains("has enough disk space", blocked.Obstacle, StringComparison.Ordinal);
    }

    [Fact]
    public void A_move_that_only_lacks_room_is_known()
    {
        ModelCluster cluster = Holding([(1, 300), (1, 300), (1, 300), (2, 500)]);

        Rebalance(cluster, capacity: 1000);
        Assert.Equal(0, cluster.State.CompletedMoves);
        Assert.Equal(2, Assert.Single(cluster[1].Agent.View().MovesWithoutRoom()).To.Value);

        Rebalance(cluster, capacity: 1200);
        Assert.Equal(1, cluster.State.CompletedMoves);
        Assert.Empty(cluster[1].Agent.View().MovesWithoutRoom());
    }

    [Fact]
    public void A_drain_waits_for_space_and_continues_when_there_is_some()
    {
        ModelCluster cluster = Holding([(1, 600), (2, 600)]);
        Run(cluster, capacity: 1000, intervals: 3);
        cluster.Apply(new SetDraining(new(1), IsDraining: true));
        Run(cluster, capacity: 1000, intervals: 10);
        Assert.Equal(1, cluster[1].ReplicaCount);

        Run(cluster, capacity: 1300, intervals: 15);

        Assert.Equal(0, cluster[1].ReplicaCount);
    }

    [Fact]
    public void Every_node_learns_the_size_and_the_rate_of_a_copy()
    {
        ModelCluster cluster = Holding([(1, 900)]);
        ModelGroup group = cluster.Groups[0];
        group.HoldsCopy = true;
        cluster.Move(group, 1, 2);
        for (int second = 0; second < 6; second++)
        {
            group.CopiedBytes = 100 * Math.Max(0, second - 1);
            Run(cluster, capacity: 2000, intervals: 1);
        }

        Assert.All(cluster.Nodes.Select(node => node.Agent.View()), view =>
        {
            Assert.Equal(900, view.Sizes.Of(group.Id));
            Assert.InRange(ReplicaSizes.CopyOf(group.Id, view.HealthOf(new(2)))!.BytesPerSecond, 80, 130);
        });
    }

    [Fact]
    public void A_damaged_report_is_refused_or_can_be_written_again()
    {
        NodeReport report = new(1, false, true, 1, [], [], [])
        {
            Space = new(-5, [new(new(7), 1L << 40)], [new(new(-8), 300, 70_000)]),
        };
        byte[] whole = PlacementPacketCodec.Write(report);
        Assert.Equivalent(report, PlacementPacketCodec.Read(whole), strict: true);
        Random random = new(77);
        for (int round = 0; round < 500; round++)
        {
            byte[] bytes = [.. whole];
            bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            Exception? error = Record.Exception(() => PlacementPacketCodec.Write(PlacementPacketCodec.Read(bytes)));
            Assert.True(error is null or MessagePackSerializationException or NewerFormatException, $"{error}");
        }
    }

    private static ModelCluster Holding((int Node, long Bytes)[] groups)
    {
        ModelCluster cluster = ResizeTests.Start(2);
        foreach ((int node, long bytes) in groups)
        {
            cluster.Add($"g{cluster.Groups.Count}", 1, node).Bytes = bytes;
        }

        cluster.Settle();
        return cluster;
    }

    private static void Rebalance(ModelCluster cluster, long capacity)
    {
        Run(cluster, capacity, intervals: 3);
        cluster.Apply(new RequestRebalance());
        Run(cluster, capacity, intervals: 30);
        Assert.True(cluster.IsSettled);
    }

    // As on a host, the disks are measured once a second.
    private static void Run(ModelCluster cluster, long capacity, int intervals)
    {
        for (int interval = 0; interval < intervals; interval++)
        {
            foreach (ModelNode node in cluster.Nodes)
            {
                node.FreeBytes = capacity - cluster.Groups.Where(each => node.Holds(each.Id)).Sum(each => each.Bytes);
                node.IsDiskFull = node.FreeBytes < 0;
            }

            cluster.Run(1);
        }
    }
}
