using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;

namespace Replication.Tests.Placement.Stepped;

public sealed class StandInTests
{
    [Fact]
    public void The_replica_of_a_removed_node_waits_for_the_spare_that_keeps_the_region_spread()
    {
        Assert.Empty(TargetsOf(PlannerNodeState.Frozen, excluded: 0));
        Assert.Equal([5], TargetsOf(PlannerNodeState.Active, excluded: 0));
        Assert.Equal([4], TargetsOf(PlannerNodeState.Active, excluded: 5));
    }

    // Node 3 was in region c, and has left the catalog.
    private static int[] TargetsOf(PlannerNodeState spare, int excluded)
    {
        PlannerNode[] nodes = [new(new(1), "a"), new(new(2), "b"), new(new(4), "b"), new(new(5), "c", spare)];
        PlannerInput input = new(nodes, [], (_, node) => node.Value != excluded);
        StandIns standIns = new(nodes, input.Allows);
        PlannerGroup group = standIns.Complete(new(new(1), "orders", [new(1), new(2), new(3)]), replicas: 3);
        input = input with { Nodes = standIns.Nodes, Groups = [group] };
        return [.. PlacementPlanner.Plan(input, balance: false).Moves.Select(move => move.To.Value)];
    }
}
