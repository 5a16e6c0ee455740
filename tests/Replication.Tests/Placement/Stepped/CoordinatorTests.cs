using System.Diagnostics.Metrics;
using Replication.Cluster.Placement;
using Replication.Diagnostics;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Placement.Stepped;

public sealed class CoordinatorTests
{
    private static readonly PlacementSettings Automatic = ModelCluster.Manual with { IsAutomatic = true };

    [Fact]
    public void A_cluster_without_placed_groups_sends_nothing_and_ignores_a_bad_message()
    {
        ModelCluster cluster = new(3) { Settings = Automatic };
        cluster[1].Agent.Received(new(2), new PlacementMessage([1, 99]));
        cluster.Run(30);

        Assert.Equal((0, 0L), (cluster.Sent, cluster.State.Version));
        Assert.Equal([3926], cluster.Events);
    }

    [Theory]
    [InlineData(12)]
    [InlineData(120)]
    public void A_rebalance_makes_the_moves_of_the_dry_run_within_the_limits_and_spreads_the_leaders(int partitions)
    {
        ModelCluster cluster = new(6);
        cluster.Create(partitions);
        Assert.All(cluster.Groups.CountBy(group => group.Leader), led => Assert.Equal(partitions / 3, led.Value));
        int planned = cluster[6].Agent.View().Plan().Moves.Count;

        cluster.Apply(new RequestRebalance());
        cluster.RunUntil(
            () =>
            {
                ReplicaMove[] moves = [.. cluster.State.Moving.Select(group => group.Move!)];
                Assert.InRange(moves.Length, 0, 4);
                Assert.All(cluster.Nodes, node =>
                    Assert.InRange(moves.Count(move => move.From == node.Id || move.To == node.Id), 0, 2));
                return !cluster.State.IsRebalancing;
            },
            intervals: partitions);

        Assert.Equal(planned, cluster.State.CompletedMoves);
        Assert.All(cluster.Nodes, node => Assert.Equal(partitions / 2, node.ReplicaCount));
        Assert.All(cluster.Groups.CountBy(group => group.Leader), led => Assert.Equal(partitions / 6, led.Value));

        cluster.Groups.ForEach(group => group.History.Clear());
        cluster.Apply(new RequestRebalance());
        cluster.Settle(2);
        Assert.Empty(cluster.Groups.SelectMany(group => group.History));
    }

    [Fact]
    public void Leaders_are_spread_over_the_nodes_that_run_and_have_the_highest_priority()
    {
        ModelCluster cluster = new(5);
        Edit(cluster, 5, member => member with { Priority = 0 });
        cluster[4].IsUp = false;
        for (int store = 0; store < 12; store++)
        {
            cluster.Add($"store{store}", 5, 1, 2, 3, 4, 5);
        }

        cluster.Settle();

        Assert.Equal([4, 4, 4, 0, 0], cluster.Nodes.Select(node => cluster.Groups.Count(g => g.Leader == node.Id)));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void Only_self_healing_replaces_a_dead_node_unasked(bool isOn, bool isDryRun)
    {
        ModelCluster cluster = new(4) { Settings = Automatic with { IsAutomatic = isOn, IsDryRun = isDryRun } };
        ModelGroup group = cluster.Create();
        cluster[3].IsUp = false;
        cluster.Now += TimeSpan.FromHours(1);
        cluster.Run(18);
        Assert.Empty(group.History);
        cluster.Run(30);

        Assert.Equal(isOn ? "(1 2 4)" : "(1 2 3)", group.Members.ToString());
        Assert.Equal(isDryRun ? 1 : 0, cluster.Events.Count(id => id == 3924));
    }

    [Fact]
    public void Self_healing_balances_and_leaves_out_a_full_disk()
    {
        ModelCluster cluster = new(5) { Settings = Automatic };
        cluster[5].IsDiskFull = true;
        cluster.Create(4);
        cluster.Run(15);

        Assert.Equal([3, 3, 3, 3, 0], cluster.Nodes.Select(node => node.ReplicaCount));
    }

    [Fact]
    public void A_dead_node_is_drained_and_frees_its_data_when_it_returns_after_its_removal()
    {
        ModelCluster cluster = new(4);
        cluster.Create(6);
        cluster[3].IsUp = false;
        cluster.Apply(new SetDraining(new(3), IsDraining: true));
        cluster.RunUntil(() => cluster.State.ReplicasOn(new(3)) == 0);
        Remove(cluster, 3);
        cluster.Run(10);
        Assert.Empty(cluster.State.Draining);

        cluster[3].Restart();
        cluster.RunUntil(() => cluster[3].ReplicaCount == 0);
    }

    [Fact]
    public void A_node_that_has_left_the_catalog_gives_up_its_replicas_and_a_witness_learns_of_it()
    {
        ModelCluster cluster = new(5);
        Edit(cluster, 5, member => member with { Role = MemberRole.Witness });
        cluster.Create(3);
        Remove(cluster, 1);
        cluster.Run(30);

        Assert.Equal([0, 3, 3, 3, 0], cluster.Nodes.Select(node => node.ReplicaCount));
        Assert.Equal(cluster.State.Version, cluster[5].Agent.State.Version);
    }

    [Fact]
    public void A_node_is_needed_by_a_group_that_has_no_majority_without_it()
    {
        ModelCluster cluster = new(4);
        cluster.Create();
        cluster.Add("single", 1, 4);
        (cluster[3].IsUp, cluster[4].IsUp) = (false, false);
        cluster.Run(6);
        PlacementView view = cluster[1].Agent.View();

        Assert.Null(view.GroupThatNeeds(new(3)));
        Assert.Equal("single", view.GroupThatNeeds(new(4)));
    }

    [Fact]
    public void Stuck_groups_do_not_block_the_others()
    {
        ModelCluster cluster = new(4) { Settings = ModelCluster.Manual with { MaxMoves = 1 } };
        cluster.Create(4);
        cluster.Apply(new SetDraining(new(3), IsDraining: true));
        cluster.RunUntil(() => cluster.State.Moving.Any());
        ModelGroup stuck = cluster[cluster.State.Moving.Single().Id];
        stuck.HoldsProposals = true;

        cluster.RunUntil(() => cluster[3].ReplicaCount == 1, intervals: 45);
        stuck.HoldsProposals = false;
        cluster.RunUntil(() => cluster[3].ReplicaCount == 0, intervals: 45);

        Assert.Single(cluster.Events, 3922);
    }

    [Fact]
    public void A_rebalance_ends_and_names_a_group_that_has_lost_its_majority()
    {
        ModelCluster cluster = new(5);
        cluster.Create();
        (cluster[2].IsUp, cluster[3].IsUp) = (false, false);
        cluster.Run(25);
        cluster.Apply(new RequestRebalance());
        cluster.Settle(40);

        Assert.Contains("2, 3.", cluster[4].Agent.View().Plan().Blocked[0].Obstacle, StringComparison.Ordinal);
        Assert.Single(cluster.Events, 3923);
    }

    [Fact]
    public void A_rebalance_ends_if_its_moves_wait_for_a_dead_replica_that_cannot_be_replaced()
    {
        ModelCluster cluster = new(4);
        Edit(cluster, 3, member => member with { Region = "west" });
        cluster.Create(6);
        cluster[3].IsUp = false;
        cluster.Run(25);
        cluster.Apply(new RequestRebalance());
        cluster.Settle();

        Assert.Equal(0, cluster.State.CompletedMoves);
        Assert.Contains(cluster[4].Agent.View().Plan().Blocked, move => move.From.Value != 3);
    }

    [Fact]
    public void A_dead_replica_is_replaced_before_one_on_a_running_node_that_has_left()
    {
        ModelCluster cluster = new(5);
        ModelGroup group = cluster.Create();
        cluster[3].IsUp = false;
        cluster.Run(6);
        Remove(cluster, 2);
        cluster.Apply(new SetDraining(new(3), IsDraining: true));
        cluster.Run(15);

        Assert.Equal("(1 4 5)", group.Members.ToString());
    }

    [Fact]
    public void A_changed_address_region_and_priority_reach_every_group()
    {
        ModelCluster cluster = new(3);
        cluster.Create(120);
        RaftMember changed = new(new(2), Priority: 5, Address: "https://two:7000", Region: "west");
        Edit(cluster, 2, _ => changed with { Role = MemberRole.Learner });
        cluster.Run(5);

        Assert.All(cluster.Groups, group => Assert.Equal(changed, group.Members.Find(changed.Id)));
        Assert.True(cluster.IsSettled);
    }

    [Fact]
    public void A_group_that_has_lost_members_is_recorded_as_it_is_and_grows_back()
    {
        ModelCluster cluster = new(3);
        cluster.Catalog.Change(new(cluster.Catalog.Members.Members.Select(member => member with { Region = "west" })));
        ModelGroup group = cluster.Create();
        group.Change(new Membership([new RaftMember(new(1))]));
        cluster.Settle();
        cluster.Run(10);

        Assert.Equal("(1 2 3)", group.Members.ToString());
        Assert.Equal(2, cluster.State.CompletedMoves);
    }

    [Fact]
    public void An_idle_cluster_with_4000_groups_only_reports_and_looks_at_a_few()
    {
        ModelCluster cluster = new(3) { Settings = Automatic };
        for (int store = 0; store < 4000; store++)
        {
            cluster.Add($"store{store}", 3, 1, 2, 3);
        }

        cluster.State = cluster.State with { Unspread = PlacementState.Empty.Unspread };
        cluster.Run(2);
        Assert.True(cluster.IsSettled);
        int sent = cluster.Sent;
        cluster[2].Reads = 0;
        for (int interval = 0; interval < 20; interval++)
        {
            cluster.Now += ModelCluster.Interval;
            cluster.StepNodes();
        }

        Assert.Empty(cluster.Commands);
        Assert.Empty(cluster.Groups.SelectMany(group => group.Proposals));
        Assert.Equal(20 * 6, cluster.Sent - sent);
        Assert.InRange(cluster[2].Reads, 1, 20 * 64);
    }

    [Fact]
    public void Moves_are_counted_by_outcome()
    {
        List<object?> outcomes = [];
        using ReplicationMetrics metrics = new();
        using MeterListener listener = new();
        listener.EnableMeasurementEvents(metrics.Moves);
        listener.SetMeasurementEventCallback<long>((_, _, tags, _) => outcomes.Add(tags[0].Value));
        ModelCluster cluster = new(4) { Metrics = metrics };
        ModelGroup group = cluster.Create();
        cluster.Move(group, 3, 4);
        cluster.Settle();
        cluster[3].IsUp = false;
        cluster.Move(group, 4, 3);
        cluster.Settle();

        Assert.Equal(["ok", "canceled"], outcomes);
    }

    private static void Edit(ModelCluster cluster, int node, Func<RaftMember, RaftMember> edit) => cluster.Catalog
        .Change(new(cluster.Catalog.Members.Members.Select(each => each.Id.Value == node ? edit(each) : each)));

    // The node itself learns only that the catalog has no leader any more.
    private static void Remove(ModelCluster cluster, int node)
    {
        var status = cluster[node].CatalogStatus!;
        cluster[node].CatalogStatus =
            status with { Raft = status.Raft with { Role = RaftRole.Follower, Leader = NodeId.None } };
        cluster.Catalog.Change(new(cluster.Catalog.Members.Members.Where(member => member.Id.Value != node)));
    }
}
