using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Primitives;
using Replication.Raft;

namespace Replication.Tests.Placement.Stepped;

public sealed class ResizeTests
{
    [Theory]
    [InlineData(3, 5)]
    [InlineData(5, 3)]
    [InlineData(5, 1)]
    public void All_partitions_reach_a_new_count_and_stay_spread(int before, int after)
    {
        ModelCluster cluster = Start(5);
        foreach (string name in PartitionName.GroupsOf("a", 40))
        {
            cluster.Add(name, before, [.. Enumerable.Range(1, before)]);
        }

        Resize(cluster, after);
        cluster.RunUntil(() => cluster.IsSettled && cluster.Groups.All(group => group.Voters.Count() == after), 200);

        Assert.All(cluster.Nodes, node => Assert.Equal(8 * after, node.ReplicaCount));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(6)]
    public void Nodes_that_are_down_lose_their_replicas_before_any_working_one(int intervalsDown)
    {
        ModelCluster cluster = Start(5);
        ModelGroup group = cluster.Add("a", 5, 1, 2, 3, 4, 5);
        cluster.Settle();
        cluster[2].IsUp = cluster[3].IsUp = false;
        cluster.Run(intervalsDown);

        Resize(cluster, 3);
        cluster.RunUntil(() => group.Voters.Count() == 3, 15);

        Assert.Equal("(1 4 5)", group.Members.ToString());
    }

    [Fact]
    public void An_outage_does_not_cost_a_shrinking_group_a_region()
    {
        ModelCluster cluster = Start(5, "aabbc");
        ModelGroup group = cluster.Add("a", 5, 1, 2, 3, 4, 5);
        cluster.Settle();
        cluster[5].IsUp = false;
        Resize(cluster, 3);
        cluster.Run(10);
        Assert.Equal(5, group.Voters.Count());

        cluster[5].Restart();
        cluster.RunUntil(() => group.Voters.Count() == 3);

        Assert.Equal("abc", string.Concat(group.Members.Members.Select(member => member.Region)));
    }

    [Fact]
    public void Lowering_the_count_again_cancels_the_copy()
    {
        ModelCluster cluster = Start(4);
        ModelGroup group = cluster.Create();
        group.HoldsCopy = true;
        Resize(cluster, 4);
        cluster.RunUntil(() => group.Members.Members.Count == 4);

        Resize(cluster, 3);
        cluster.Settle();

        Assert.Equal("(1 2 3)", group.Members.ToString());
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, false)]
    public void A_node_can_be_replaced_while_a_group_wants_more_replicas_than_there_are_nodes(bool hasRecord, bool isUp)
    {
        ModelCluster cluster = hasRecord ? Start(4) : new(4);
        cluster[4].IsUp = false;
        ModelGroup group = cluster.Add("a", 5, 1, 2, 3);
        cluster.Run(15);
        cluster[3].IsUp = isUp;
        cluster.Run(6);
        cluster[4].Restart();
        cluster.Run(10);

        cluster.Apply(new SetDraining(new(3), IsDraining: true));
        cluster.RunUntil(() => cluster.State.ReplicasOn(new(3)) == 0);

        Assert.Equal("(1 2 4)", group.Members.ToString());
    }

    [Theory]
    [InlineData(3, 5)]
    [InlineData(4, 4)]
    public void A_drain_takes_no_replica_that_the_count_or_the_tolerance_needs(int nodes, int replicas)
    {
        ModelCluster cluster = Start(nodes);
        ModelGroup group = cluster.Add("a", replicas, [.. Enumerable.Range(1, nodes)]);
        cluster.Apply(new SetDraining(new(3), IsDraining: true));
        cluster.Move(group, from: 3, to: 0);
        cluster.Run(10);

        Assert.Equal(nodes, group.Voters.Count());
        Assert.Contains(cluster[1].Agent.View().Plan().Blocked, move => move.Cause == MoveCause.Drain);
    }

    /// <summary>Starts a cluster that has the record. Each letter is the region of a node.</summary>
    internal static ModelCluster Start(int nodes, string regions = "")
    {
        ModelCluster cluster = new(nodes);
        cluster.Catalog.Change(new Membership(cluster.Catalog.Members.Members.Select(
            (member, at) => regions is "" ? member : member with { Region = $"{regions[at]}" })));
        cluster.State =
            cluster.State with { Version = 1, Level = ClusterLevel.Record, Roster = Roster.Of(cluster.Catalog.Members) };
        return cluster;
    }

    private static void Resize(ModelCluster cluster, int replicas) =>
        cluster.State = cluster.Groups.Aggregate(cluster.State, (state, group) => state.Resize(group.Id, replicas));
}
