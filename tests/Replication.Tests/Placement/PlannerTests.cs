using Replication.Cluster.Placement.Planning;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement;

[Trait("Size", "Large")]
public sealed class PlannerTests(ITestOutputHelper output)
{
    public static TheoryData<int, int, int> Growths => new(TestSize.Of<(int, int, int)[]>(
        [(80, 1, 1), (80, 3, 40)],
        [(80, 1, 1), (80, 3, 40), (50, 1, 40), (99, 3, 1000), (95, 1, 10), (10, 5, 100), (90, 2, 200)]));

    [Theory]
    [MemberData(nameof(Growths))]
    public void A_hundred_nodes_and_4000_groups_are_balanced_with_few_moves(int oldNodes, int regions, int partitions)
    {
        PlannerInput before = Cluster(oldNodes, regions);
        int batch = Math.Max(partitions, 200);
        for (int store = 0; store < 4000 / batch; store++)
        {
            before = Create(before, $"s{store}", batch, 3);
        }

        before = Cluster(100, regions) with
        {
            Groups = [.. before.Groups.Select((group, index) => group with { Store = $"s{index / partitions}" })],
        };

        PlacementPlan plan = PlacementPlanner.Plan(before, balance: true);

        // No plan reaches these counts with fewer moves, because a move adds one replica to one node.
        PlannerInput after = Apply(before, plan.Moves);
        int[] counts = Counts(after);
        int fewest = counts.Zip(Counts(before), (now, was) => Math.Max(0, now - was)).Sum();
        output.WriteLine($"{counts.Min()} to {counts.Max()} replicas, {plan.Moves.Count} moves, at least {fewest}");
        Assert.All(counts, count => Assert.InRange(count, 117, 122));
        Assert.Equal(fewest, plan.Moves.Count);
        Assert.Empty(PlacementPlanner.Plan(after, balance: true).Moves);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Planning_again_after_each_move_costs_no_extra_move(int regions)
    {
        PlannerInput cluster = Cluster(6, regions) with { Groups = Create(Cluster(3, regions), "a", 12, 3).Groups };
        Assert.Empty(PlacementPlanner.Plan(cluster, balance: false).Moves);
        for (int left = 18; left > 0; left--)
        {
            IReadOnlyList<PlannedMove> moves = PlacementPlanner.Plan(cluster, balance: true).Moves;
            Assert.Equal(left, moves.Count);
            cluster = Apply(cluster, moves.Take(1));
        }

        Assert.Equal([6, 6, 6, 6, 6, 6], Counts(cluster));
    }

    [Fact]
    public void A_store_spreads_to_new_nodes_although_other_stores_have_filled_them()
    {
        PlannerInput cluster = Cluster(6, 1) with { Groups = Create(Cluster(3, 1), "large", 12, 3).Groups };
        cluster = Enumerable.Range(0, 12).Aggregate(cluster, (input, small) => Create(input, $"s{small}", 1, 3));
        Assert.All(Counts(cluster), count => Assert.Equal(12, count));

        cluster = Apply(cluster, PlacementPlanner.Plan(cluster, balance: true).Moves);

        Assert.All(Counts(cluster), count => Assert.Equal(12, count));
        Assert.All(Counts(cluster with { Groups = [.. cluster.Groups.Take(12)] }), count => Assert.Equal(6, count));
    }

    [Fact]
    public void The_replicas_of_a_lost_region_are_not_gathered_in_the_others()
    {
        PlannerInput cluster = Create(Cluster(5, 3), "a", 4, 3);
        cluster = cluster with
        {
            Nodes = [.. cluster.Nodes.Select(n => n.Region == "r0" ? n with { State = PlannerNodeState.Dead } : n)],
        };

        PlacementPlan plan = PlacementPlanner.Plan(cluster, balance: true);

        Assert.Empty(plan.Moves);
        Assert.Equal(4, plan.Blocked.Count);
        Assert.Contains("Add a node in region 'r0'", plan.Blocked[0].Obstacle);
    }

    [Fact]
    public void A_new_store_is_spread_over_the_allowed_regions()
    {
        PlannerInput cluster = Cluster(8, 4) with { Allows = (_, node) => node.Value % 4 != 0 };

        Assert.Null(PlacementPlanner.Place(cluster, "a", 1, 7));
        cluster = Create(cluster, "a", 12, 3);

        Assert.Equal([6, 6, 6, 0, 6, 6, 6, 0], Counts(cluster));
        Assert.All(cluster.Groups, group => Assert.Equal([1, 2, 3], group.Nodes.Select(n => n.Value % 4).Order()));
        Assert.Equal([2, 2, 2, 2, 2, 2], cluster.Groups.CountBy(group => group.Nodes[0]).Select(led => led.Value));
        Assert.Empty(PlacementPlanner.Plan(cluster, balance: true).Moves);
    }

    [Fact]
    public void Any_cluster_gets_a_safe_and_final_plan_whatever_the_order_of_the_input()
    {
        HashSet<MoveCause> causes = [];
        for (int seed = 0; seed < 700; seed++)
        {
            PlannerInput cluster = RandomCluster(new Random(seed));
            cluster = seed < 500 ? cluster : WithSizesAndCounts(cluster, new Random(seed));
            PlacementPlan plan = PlacementPlanner.Plan(cluster, balance: true);
            PlannerInput after = Apply(cluster, plan.Moves);

            Assert.DoesNotContain(plan.Moves, move => !move.To.IsNone && after.FreeBytesOf(move.To) < 0);
            causes.UnionWith(plan.Moves.Select(move => move.Cause));
            Assert.Empty(PlacementPlanner.Plan(after, balance: true).Moves);
            PlannerInput reversed =
                cluster with { Nodes = [.. cluster.Nodes.Reverse()], Groups = [.. cluster.Groups.Reverse()] };
            Assert.Equal(plan.Moves, PlacementPlanner.Plan(reversed, balance: true).Moves);
            Assert.Equal(
                after.Groups.Sum(group => group.Nodes.Count(id =>
                    cluster.Nodes[id.Value - 1].State is PlannerNodeState.Dead or PlannerNodeState.Draining)),
                plan.Blocked.Count(move => move.Cause is MoveCause.DeadNode or MoveCause.Drain));

            // The cluster plans again whenever a move ends, and must still come to rest.
            for (int steps = 0; seed % 5 == 0 && plan.Moves.Count > 0; steps++)
            {
                Assert.True(steps < 300, $"Seed {seed} does not come to rest.");
                cluster = Apply(cluster, plan.Moves.DistinctBy(move => move.Group).TakeLast(1));
                plan = PlacementPlanner.Plan(cluster, balance: true);
            }
        }

        Assert.Equal(Enum.GetValues<MoveCause>().Where(cause => cause != MoveCause.Placing), causes.Order());
    }

    private static PlannerInput Cluster(int nodes, int regions) => new(
        [.. Enumerable.Range(1, nodes).Select(id => new PlannerNode(new(id), $"r{id % regions}"))], [], (_, _) => true);

    private static PlannerInput RandomCluster(Random random)
    {
        int regions = random.Next(1, 5);
        PlannerNode[] nodes =
        [
            .. Enumerable.Range(1, random.Next(5, 12)).Select(id => new PlannerNode(
                new(id), $"r{random.Next(regions)}", (PlannerNodeState)Math.Max(0, random.Next(-8, 4)))),
        ];
        PlannerGroup[] groups =
        [
            .. Enumerable.Range(1, random.Next(1, 25)).Select(id => new PlannerGroup(
                new(id), $"s{random.Next(4)}",
                [.. nodes.OrderBy(_ => random.Next()).Take(random.Next(1, 6)).Select(node => node.Id)])),
        ];
        return new(nodes, groups, (store, node) => store != "s0" || nodes[node.Value - 1].Region != "r1");
    }

    private static PlannerInput WithSizesAndCounts(PlannerInput input, Random random)
    {
        Dictionary<NodeId, long> free = input.Nodes.ToDictionary(node => node.Id, _ => random.NextInt64(-100, 400));
        return input with
        {
            Nodes =
            [
                .. input.Nodes.Select(node => node.State == PlannerNodeState.Active && free[node.Id] < 0
                    ? node with { State = PlannerNodeState.Full }
                    : node),
            ],
            Groups = [.. input.Groups.Select(g => g with { Bytes = random.Next(100), MaxReplicas = random.Next(1, 9) })],
            FreeBytesOf = node => free[node],
        };
    }

    private static PlannerInput Create(PlannerInput input, string store, int groups, int replicas) => input with
    {
        Groups =
        [
            .. input.Groups,
            .. PlacementPlanner.Place(input, store, groups, replicas)!
                .Select((nodes, index) => new PlannerGroup(new(input.Groups.Count + index + 1), store, nodes)),
        ],
    };

    private static int[] Counts(PlannerInput input)
    {
        ILookup<NodeId, NodeId> replicas = input.Groups.SelectMany(group => group.Nodes).ToLookup(id => id);
        return [.. input.Nodes.Select(node => replicas[node.Id].Count())];
    }

    // Checks each move: its target may hold the group, and no number of lost regions takes more replicas than before.
    private static PlannerInput Apply(PlannerInput input, IEnumerable<PlannedMove> moves)
    {
        Dictionary<GroupId, PlannerGroup> groups = input.Groups.ToDictionary(group => group.Id);
        Dictionary<NodeId, long?> free = input.Nodes.ToDictionary(node => node.Id, node => input.FreeBytesOf(node.Id));
        foreach (PlannedMove move in moves)
        {
            PlannerGroup was = groups[move.Group];
            free[move.From] += was.Bytes;
            if (move.To.IsNone)
            {
                groups[move.Group] = was with { Nodes = [.. was.Nodes.Except([move.From])] };
                Assert.InRange(groups[move.Group].Nodes.Count, was.MaxReplicas, was.Nodes.Count - 1);
                continue;
            }

            free[move.To] -= was.Bytes;
            PlannerGroup now = groups[move.Group] = was with { Nodes = [.. was.Nodes.Except([move.From]), move.To] };
            Assert.Contains(move.From, was.Nodes);
            Assert.DoesNotContain(move.To, was.Nodes);
            Assert.True(input.Allows(was.Store, move.To));
            Assert.Equal(PlannerNodeState.Active, input.Nodes[move.To.Value - 1].State);
            Assert.NotEqual(PlannerNodeState.Frozen, input.Nodes[move.From.Value - 1].State);
            Assert.All([1, 2, 3], lost => Assert.True(WorstLoss(now, lost) <= WorstLoss(was, lost)));
        }

        return input with { Groups = [.. input.Groups.Select(group => groups[group.Id])], FreeBytesOf = id => free[id] };

        int WorstLoss(PlannerGroup group, int regions) => group.Nodes.CountBy(id => input.Nodes[id.Value - 1].Region)
            .Select(region => region.Value).OrderDescending().Take(regions).Sum();
    }
}
