using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;

namespace Replication.Tests.Placement.Stepped;

public sealed class LongCopyTests
{
    private static readonly PlacementSettings Patient =
        ModelCluster.Manual with { DeadAfter = TimeSpan.FromMinutes(10) };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_node_without_space_for_a_copy_is_passed_over_for_a_while(bool fillsUp)
    {
        ModelCluster cluster = new(5);
        ModelGroup group = cluster.Create();
        group.HoldsCopy = true;
        cluster.Apply(new SetDraining(new(3), IsDraining: true));
        foreach (ModelNode target in cluster.Nodes[3..])
        {
            cluster.RunUntil(() => group.Members.Find(target.Id) is not null);
            (target.IsDiskFull, target.RefusedCopies) = (fillsUp, fillsUp ? 0 : 1);
            cluster.RunUntil(() => group.Members.Find(target.Id) is null);
            target.IsDiskFull = false;
        }

        group.HoldsCopy = false;
        cluster.Run(60);
        BlockedMove blocked = Assert.Single(cluster[2].Agent.View().Plan().Blocked);
        Assert.Contains("Node 4 lacks disk space", blocked.Obstacle, StringComparison.Ordinal);
        cluster.RunUntil(() => cluster[3].ReplicaCount == 0, intervals: 300);
    }

    // Node 1 is the coordinator, and node 4 the target.
    [Theory]
    [InlineData(true, 60, 4)]
    [InlineData(true, 60, 1, 4)]
    [InlineData(true, 350, 2)]
    [InlineData(false, 60, 2)]
    public void A_long_copy_survives_restarts(bool isUnfinished, int downtime, params int[] nodes)
    {
        ModelCluster cluster = new(4) { Settings = Patient };
        ModelGroup group = StartCopy(cluster, cluster.Create(), 3, 4);
        cluster.Run(100);
        group.HoldsCopy = isUnfinished;
        foreach (int node in nodes)
        {
            cluster[node].IsUp = false;
            cluster.Run(node == nodes[^1] ? downtime : 1);
            cluster[node].Restart();
        }

        group.HoldsCopy = false;
        cluster.Settle();
        Assert.Equal("(1 2 4)", group.Members.ToString());
    }

    [Theory]
    [InlineData(1, 15)]
    [InlineData(400, 305)]
    public void The_wait_for_a_target_is_bounded(int copied, int limit)
    {
        ModelCluster cluster = new(4) { Settings = Patient };
        ModelGroup group = StartCopy(cluster, cluster.Create(), 3, 4);
        cluster.Run(copied);
        cluster[4].IsUp = false;
        cluster.Settle(limit);

        Assert.Equal("(1 2 3)", group.Members.ToString());
    }

    [Theory]
    [InlineData(2, 9)]
    [InlineData(9, 2)]
    public void Replacing_a_lost_replica_takes_the_turn_of_the_youngest_move(int inCluster, int perNode)
    {
        ModelCluster cluster = new(4) { Settings = Patient with { MaxMoves = inCluster, MaxMovesPerNode = perNode } };
        ModelGroup harmed = cluster.Create();
        ModelGroup older = StartCopy(cluster, cluster.Add("older", 1, 1), 1, 4);
        ModelGroup younger = StartCopy(cluster, cluster.Add("younger", 1, 2), 2, 4);
        cluster[3].IsUp = false;
        cluster.Apply(new SetDraining(new(3), IsDraining: true));
        cluster.Run(15);

        Assert.Equal("(1 2 4) (1 4:Learner) (2)", $"{harmed.Members} {older.Members} {younger.Members}");
    }

    [Fact]
    public void A_copy_gives_way_when_its_own_group_loses_another_replica()
    {
        ModelCluster cluster = new(4) { Settings = Patient };
        ModelGroup group = StartCopy(cluster, cluster.Create(), 3, 4);
        cluster[2].IsUp = false;
        cluster.Apply(new SetDraining(new(2), IsDraining: true));
        cluster.Run(15);

        Assert.Equal(2, cluster.State.Find(group.Id)!.Move!.From.Value);
    }

    private static ModelGroup StartCopy(ModelCluster cluster, ModelGroup group, int from, int to)
    {
        group.HoldsCopy = true;
        cluster.Move(group, from, to);
        cluster.Run(3);
        return group;
    }
}
