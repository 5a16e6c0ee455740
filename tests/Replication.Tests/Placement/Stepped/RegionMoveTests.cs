using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement.Stepped;

public sealed class RegionMoveTests
{
    private static readonly SetDraining Drain = new(new(3), IsDraining: true);

    [Fact]
    public void Every_partition_gets_and_keeps_a_replica_in_a_region_that_the_commit_rule_names()
    {
        ModelCluster cluster = Start("abcd", "region=c");
        cluster.Create(6);
        cluster.Run(20);
        Assert.Equal([4, 4, 6, 4], cluster.Nodes.Select(node => node.ReplicaCount));
        Assert.All(
            PlacementPlanner.Place(cluster[1].Agent.View().ToPlannerInput(), "new", 12, 3)!,
            nodes => Assert.Contains(new NodeId(3), nodes));

        cluster.Apply(Drain);
        cluster.Run(5);
        AssertBlocked(cluster, "commit rule");
    }

    [Fact]
    public void Only_a_drain_gives_up_a_lost_region_and_the_spread_returns_with_it()
    {
        ModelCluster cluster = Start("abcab");
        cluster.Create(4);
        cluster[3].IsUp = false;
        cluster.Run(40);
        Assert.Equal(4, cluster.State.ReplicasOn(new(3)));
        AssertBlocked(cluster, "stop and drain");

        cluster.Apply(Drain);
        cluster.RunUntil(() => cluster.State.ReplicasOn(new(3)) == 0);

        cluster[3].Restart();
        cluster.Apply(Drain with { IsDraining = false });
        cluster.RunUntil(() => cluster.Groups.All(group => group.Members.IsVoter(new(3))));
    }

    [Theory]
    [InlineData(15, 0)]
    [InlineData(30, 1)]
    public void A_draining_node_that_returns_keeps_the_last_replica_of_its_region(int downtime, int started)
    {
        ModelCluster cluster = Start("abcab");
        ModelGroup group = cluster.Create();
        cluster.Apply(Drain);
        (cluster[3].IsUp, group.HoldsCopy) = (false, true);
        cluster.Run(downtime);
        cluster[3].Restart();
        cluster.Settle();

        Assert.Equal(started, cluster.Events.Count(id => id == 3920));
        Assert.Equal("(1 2 3)", group.Members.ToString());
    }

    [Fact]
    public void A_drain_does_not_give_up_a_region_that_the_commit_rule_counts_on()
    {
        ModelCluster cluster = Start("abcab", "regions=3");
        cluster.Create();
        cluster[3].IsUp = false;
        cluster.Apply(Drain);
        cluster.Run(30);

        AssertBlocked(cluster, "commit rule");
    }

    [Theory]
    [InlineData(1, 2, 3)] // Region c has no spare.
    [InlineData(1, 3)] // The majority is lost.
    public void Healthy_groups_are_balanced_around_those_that_cannot_replace_a_lost_replica(params int[] degraded)
    {
        ModelCluster cluster = Start("abca");
        cluster[4].IsUp = false;
        cluster.Add("degraded-1", degraded.Length, degraded);
        cluster.Add("degraded-2", degraded.Length, degraded);
        cluster.Add("healthy-1", 2, 1, 2);
        cluster.Add("healthy-2", 2, 1, 2);
        cluster.Run(3);
        cluster[3].IsUp = false;
        cluster.Run(30);

        cluster[4].Restart();
        cluster.Run(30);

        Assert.All(cluster.Groups[..2], group => Assert.Equal(degraded, group.Voters.Select(node => node.Value)));
        Assert.All(cluster.Groups[2..], group => Assert.Equal("(2 4)", group.Members.ToString()));
        PlacementPlan rest = cluster[1].Agent.View().Plan();
        Assert.Empty(rest.Moves);
        Assert.Equal([3, 3], rest.Blocked.Select(move => move.From.Value));
    }

    // Each letter is the region of one node.
    private static ModelCluster Start(string regions, string rule = "")
    {
        ModelCluster cluster = new(regions.Length)
        {
            Settings = ModelCluster.Manual with { IsAutomatic = true, CommitRuleOf = _ => CopyRule.Parse(rule) },
        };
        cluster.Catalog.Change(
            new(cluster.Catalog.Members.Members.Zip(regions, (node, region) => node with { Region = $"{region}" })));
        return cluster;
    }

    private static void AssertBlocked(ModelCluster cluster, string text) =>
        Assert.Contains(text, cluster[1].Agent.View().Plan().Blocked[0].Obstacle, StringComparison.Ordinal);
}
