using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;

namespace Replication.Tests.Placement.Stepped;

public sealed class RebalanceCancellationTests
{
    [Fact]
    public void Canceling_a_rebalance_keeps_the_replacement_of_a_dead_node()
    {
        PlannedMove repair = new(new(7), new(3), new(4), MoveCause.DeadNode);
        PlannedMove balance = new(new(8), new(1), new(4), MoveCause.Balance);
        PlacementState state = PlacementState.Empty
            .Add(new(repair.Group, "degraded", 3, [new(1), new(2), new(3)]))
            .Add(new(balance.Group, "healthy", 1, [new(1)]));
        state = state.Apply(new StartMoves(
            state.Decisions,
            [new(repair, state.Find(repair.Group)!.Generation), new(balance, state.Find(balance.Group)!.Generation)]));
        Assert.All(state.Groups, group => Assert.NotNull(group.Move));

        PlacedGroup left = Assert.Single(state.Apply(new CancelRebalance()).Moving);

        Assert.Equal(("degraded", true), (left.Name, left.Move!.IsActive));
    }
}
