using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Planning;

/// <summary>Chooses the replicas that a group gives up after its count was lowered.</summary>
internal static class Surplus
{
    /// <summary>Drops those of the chosen replicas whose turn it is.</summary>
    public static void Drop(Draft draft, Func<Draft.Node, bool> isDue)
    {
        foreach (Draft.Group group in draft.Groups.Where(IsTooLarge))
        {
            foreach (Draft.Node node in Choose(draft, group).Where(isDue))
            {
                draft.Drop(group, node);
            }
        }
    }

    public static IEnumerable<BlockedMove> FindBlocked(Draft draft) => draft.Groups.Where(IsTooLarge).Select(group =>
        new BlockedMove(
            group.Id, NodeId.None, MoveCause.Surplus,
            $"The commit rule ({group.Store.Rule}) needs {group.Nodes.Count} replicas. Raise the count again."));

    private static bool IsTooLarge(Draft.Group group) => group.Nodes.Count > group.MaxReplicas && !group.IsPinned;

    // The spread counts more than a node's health, or a short outage would cost the group a region.
    private static List<Draft.Node> Choose(Draft draft, Draft.Group group)
    {
        (List<Draft.Node> kept, List<Draft.Node> dropped) = ([.. group.Nodes], []);
        CopyRule rule = group.Store.Rule;
        while (kept.Count > Math.Max(group.MaxReplicas, rule.DataCopiesMin)
            && kept.Where(IsDispensable).MaxBy(node => (
                node.IsRetired || !draft.Allows(group.Store, node), CountBeside(node), RankOf(node.State),
                group.Store.CountOn(node), node.Groups.Count, node.Weight, node.Id)) is { } next)
        {
            kept.Remove(next);
            dropped.Add(next);
        }

        return dropped;

        int CountBeside(Draft.Node node) => kept.Count(other => other.Region == node.Region);

        bool IsDispensable(Draft.Node node) => CountBeside(node) > 1
            || (!rule.Regions.Contains(node.Region) && kept.DistinctBy(each => each.Region).Count() > rule.RegionsMin);
    }

    private static int RankOf(PlannerNodeState state) => state switch
    {
        PlannerNodeState.Dead => 4,
        PlannerNodeState.Frozen => 3,
        PlannerNodeState.Draining => 2,
        PlannerNodeState.Full => 1,
        _ => 0,
    };
}
