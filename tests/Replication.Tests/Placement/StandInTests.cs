using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement;

public sealed class StandInTests
{
    [Fact]
    public void A_missing_replica_does_not_let_a_dead_one_leave_its_region()
    {
        PlannerNode[] nodes =
        [
            new(new(1), "a", PlannerNodeState.Dead),
            new(new(2), "b"), new(new(3), "c"), new(new(4), "b"), new(new(5), "c"),
        ];
        StandIns standIns = new(nodes, (_, _) => true);
        PlannerGroup group = standIns.Complete(new(new(1), "orders", [new(1), new(2), new(3)]), replicas: 4);

        PlacementPlan plan = PlacementPlanner.Plan(new(standIns.Nodes, [group], (_, _) => true), balance: false);

        Assert.Equal(NodeId.None, standIns.OriginalOf(Assert.Single(plan.Moves).From));
        Assert.Equal(new(1), Assert.Single(plan.Blocked).From);
    }
}
