using Replication.Raft.Primitives;

namespace Replication.Placement.Planning;

/// <summary>Decides where replicas belong. Both methods are pure functions.</summary>
/// <remarks>The goals, by priority: obey the residency and commit rules, spread each group over regions, spread each
/// store over nodes, and give all nodes equally many replicas. Sizes and traffic are not considered.</remarks>
internal static class PlacementPlanner
{
    /// <summary>Chooses the nodes for a new store's groups. The first node of each should lead it.</summary>
    /// <returns>Null if fewer than <paramref name="replicas"/> active nodes may hold the store.</returns>
    public static IReadOnlyList<NodeId[]>? Place(PlannerInput input, string store, int groups, int replicas)
    {
        Draft draft = new(input);
        Draft.Store created = draft.StoreOf(store);
        Draft.Node[] allowed = [.. draft.Active.Where(node => draft.Allows(created, node))];
        if (allowed.Length < replicas)
        {
            return null;
        }

        var added = new Draft.Group[groups];
        for (int index = 0; index < groups; index++)
        {
            Draft.Group group = added[index] = draft.AddGroup(default, created);
            while (group.Nodes.Count < replicas)
            {
                IEnumerable<Draft.Node> required = allowed.Where(node =>
                    created.Rule.Regions.Contains(node.Region) && group.CountIn(node.Region) == 0);
                group.Add(
                    Best(group, required, leaving: null) ?? Best(group, allowed.Except(group.Nodes), leaving: null)!);
            }
        }

        new Balancer(draft, created).Run();
        Dictionary<Draft.Node, int> leads = allowed.ToDictionary(node => node, _ => 0);
        return Array.ConvertAll<Draft.Group, NodeId[]>(added, group =>
        {
            // The rotation gives successive stores different leaders.
            int turn = group.Nodes[0].Groups.Count % replicas;
            Draft.Node[] nodes = [.. group.Nodes[turn..].Concat(group.Nodes[..turn]).OrderBy(node => leads[node])];
            leads[nodes[0]]++;
            return [.. nodes.Select(node => node.Id)];
        });
    }

    /// <summary>Plans the moves that empty dead and draining nodes and, with <paramref name="balance"/>, those that
    /// reach the other goals. Once they are made, a further plan has none.</summary>
    public static PlacementPlan Plan(PlannerInput input, bool balance)
    {
        Draft draft = new(input);
        List<BlockedMove> blocked = [];

        // One move may make room for another that was blocked.
        for (int planned = -1; planned != draft.Changes;)
        {
            planned = draft.Changes;
            blocked.Clear();
            Evacuate(draft, MoveCause.DeadNode, (_, node) => node.State == PlannerNodeState.Dead, blocked);
            Evacuate(draft, MoveCause.Drain, (_, node) => node.State == PlannerNodeState.Draining, blocked);
            if (balance)
            {
                Evacuate(
                    draft, MoveCause.Residency,
                    (store, node) => node.State == PlannerNodeState.Active && !draft.Allows(store, node), blocked);
                draft.Groups.ForEach(group => Spread(draft, group));
                new Balancer(draft).Run();
            }
        }

        return new PlacementPlan([.. draft.Moves], blocked);
    }

    private static void Evacuate(
        Draft draft, MoveCause cause, Func<Draft.Store, Draft.Node, bool> mustLeave, List<BlockedMove> blocked)
    {
        foreach (Draft.Group group in draft.Groups)
        {
            foreach (Draft.Node from in group.Nodes.FindAll(node => mustLeave(group.Store, node)))
            {
                IEnumerable<Draft.Node> targets = from.IsRetired
                    ? draft.Active.Where(node => draft.CanReplace(group, from, node))
                    : draft.Active.Where(node => draft.CanMove(group, from, node));
                if (Best(group, targets, from) is { } to)
                {
                    draft.Move(group, from, to, cause);
                }
                else
                {
                    blocked.Add(new BlockedMove(group.Id, from.Id, cause, ObstacleOf(draft, group, from)));
                }
            }
        }
    }

    private static void Spread(Draft draft, Draft.Group group)
    {
        Draft.Node[] crowded =
        [
            .. group.Nodes.Where(node => node.State == PlannerNodeState.Active && group.CountIn(node.Region) > 1)
                .OrderByDescending(node => Cost(group, node, leaving: null)),
        ];
        foreach (Draft.Node from in crowded)
        {
            int limit = group.CountIn(from.Region) - 2;
            IEnumerable<Draft.Node> targets = draft.Active.Where(node =>
                node.Region != from.Region && group.CountIn(node.Region) <= limit && draft.CanMove(group, from, node));
            if (Best(group, targets, from) is { } to)
            {
                draft.Move(group, from, to, MoveCause.RegionSpread);
            }
        }
    }

    private static Draft.Node? Best(Draft.Group group, IEnumerable<Draft.Node> nodes, Draft.Node? leaving) =>
        nodes.MinBy(node => Cost(group, node, leaving));

    private static (int InRegion, int OfStore, int Total) Cost(
        Draft.Group group, Draft.Node node, Draft.Node? leaving)
    {
        int inRegion = group.CountIn(node.Region) - (leaving?.Region == node.Region ? 1 : 0);
        return (inRegion, group.Store.CountOn(node), node.Groups.Count);
    }

    private static string ObstacleOf(Draft draft, Draft.Group group, Draft.Node from)
    {
        Draft.Node[] free = [.. draft.Active.Except(group.Nodes)];
        if (free.Length == 0)
        {
            return "Every available node already has a replica. Add a node.";
        }

        if (!Array.Exists(free, node => draft.Allows(group.Store, node)))
        {
            return "The residency rules allow no other available node. Add a node in an allowed region.";
        }

        if (!Array.Exists(free, node => draft.CanReplace(group, from, node)))
        {
            return $"The commit rule ({group.Store.Rule}) needs this replica. Add a node in region '{from.Region}'.";
        }

        string place = from.Region.Length > 0 && draft.Allows(group.Store, from) ? $"region '{from.Region}' or " : "";
        return $"Any move would put more replicas in one region. Add a node in {place}a new region. To give the region "
            + "up, stop and drain the node; its replicas move once it has been down for ReplaceVoterAfter.";
    }
}
