using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Keeps nodes replaceable while a group wants more replicas than the cluster can hold. Such a group takes
/// every new node, which would leave none for the replica of the old one.</summary>
internal sealed class ShortGroups(
    PlacementView view, Func<string, NodeId, bool> allows, Func<string, CopyRule> commitRuleOf)
{
    /// <summary>Gets the size that a group may grow to. One node stays free for each unreachable replica.</summary>
    public int GoalOf(PlacedGroup group)
    {
        int size = group.ExpectedNodes.Count;
        int down = size < group.Replicas ? Unreachable(group).Count() : 0;
        return down == 0 ? group.Replicas
            : Math.Clamp(size + Others(group).Count(node => node.IsUsable) - down, size, group.Replicas);
    }

    /// <summary>Lets a blocked drain take a spare voter, and explains the growth that was held back.</summary>
    public PlacementPlan Complete(PlacementPlan plan)
    {
        HashSet<GroupId> moving = [.. plan.Moves.Select(move => move.Group)];
        BlockedMove[] spare =
        [
            .. plan.Blocked.Where(move => !moving.Contains(move.Group) && IsSpare(move)).DistinctBy(move => move.Group),
        ];
        HashSet<BlockedMove> taken = [.. spare];
        IEnumerable<BlockedMove> held = view.State.Groups.Where(group => GoalOf(group) < group.Replicas).Select(group =>
            new BlockedMove(
                group.Id, NodeId.None, MoveCause.DeadNode,
                $"Node {Unreachable(group).First()} has a replica and is unreachable. Start or replace that node."));
        return plan with
        {
            Moves = [.. plan.Moves, .. spare.Select(m => new PlannedMove(m.Group, m.From, default, MoveCause.Drain))],
            Blocked = [.. plan.Blocked.Where(move => !taken.Contains(move)), .. held],
        };
    }

    private bool IsSpare(BlockedMove move)
    {
        if (!view.State.HasRecord || !view.HealthOf(move.From).IsDraining
            || view.State.Find(move.Group) is not { Move: null, HasSpareVoter: true } group)
        {
            return false;
        }

        NodeHealth[] rest = [.. group.Nodes.Where(node => node != move.From).Select(view.HealthOf)];
        IEnumerable<RaftMember> voters = rest.Select(node => node.Member!.Value with { Role = MemberRole.Voter });
        return !Others(group).Any() && rest.All(node => node is { IsReachable: true, Member: not null })
            && commitRuleOf(group.Store).Obstacle([.. voters]) is null;
    }

    private IEnumerable<NodeId> Unreachable(PlacedGroup group) =>
        group.ExpectedNodes.Where(node => !view.HealthOf(node).IsReachable);

    private IEnumerable<NodeHealth> Others(PlacedGroup group) => view.Nodes.Where(node =>
        node is { Member.HoldsData: true, IsDraining: false } && !group.ExpectedNodes.Contains(node.Id)
        && allows(group.Store, node.Id));
}
