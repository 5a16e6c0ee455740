using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Planning;

/// <summary>Decides where replicas belong. Both methods are pure functions.</summary>
/// <remarks>The goals, by priority: obey the residency and commit rules, spread each group over regions, keep disks
/// above their reserve, spread each store over nodes, and give all nodes equally many replicas. Bytes break ties.
/// Traffic is not considered.</remarks>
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
            Surplus.Drop(draft, node => node.IsDown);
            Evacuate(draft, MoveCause.DeadNode, (_, node) => node.State == PlannerNodeState.Dead, blocked);
            Surplus.Drop(draft, _ => true);
            blocked.AddRange(Surplus.FindBlocked(draft));
            if (balance || input.RelievesFullNodes)
            {
                Array.ForEach(draft.Full, node => Relieve(draft, node, blocked));
            }

            Evacuate(draft, MoveCause.Drain, (_, node) => node.State == PlannerNodeState.Draining, blocked);
            if (balance)
            {
                Evacuate(
                    draft, MoveCause.Residency,
                    (store, node) => IsStaying(node) && !draft.Allows(store, node), blocked);
                draft.Groups.ForEach(group => Spread(draft, group));
                new Balancer(draft).Run();
            }
        }

        Draft.Group? largest = draft.Groups.MaxBy(group => group.Bytes);
        return new PlacementPlan([.. draft.Moves], blocked)
        {
            DependsOnSpace = largest is not null
                && (draft.Full.Length > 0 || !draft.Active.All(node => node.HasRoomFor(largest))),
        };
    }

    private static bool IsStaying(Draft.Node node) => node.State is PlannerNodeState.Active or PlannerNodeState.Full;

    // The largest replicas go first, because they free the space with the fewest moves. The moves of one group run one
    // after the other, so a group that already moves goes last.
    private static void Relieve(Draft draft, Draft.Node full, List<BlockedMove> blocked)
    {
        Draft.Group[] groups = [.. full.Groups.OrderBy(group => (group.LastMove is not null, -group.Bytes))];
        foreach (Draft.Group group in groups.TakeWhile(_ => !full.Fits(0)))
        {
            Draft.Node[] targets =
                [.. draft.Active.Where(to => draft.CanMove(group, full, to) && to.Fits(group.Bytes * 5 / 4))];
            if (Best(group, targets, full) is { } target)
            {
                draft.Move(group, full, target, MoveCause.DiskFull);
            }
        }

        if (!full.Fits(0) && full.Groups.MaxBy(group => group.Bytes) is { } left)
        {
            blocked.Add(new BlockedMove(left.Id, full.Id, MoveCause.DiskFull, ObstacleOf(draft, left, full)));
        }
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
                if (Best(group, targets.Where(node => node.Fits(group.Bytes)), from) is { } to)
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
            .. group.Nodes.Where(node => IsStaying(node) && group.CountIn(node.Region) > 1)
                .OrderByDescending(node => Cost(group, node, leaving: null)),
        ];
        foreach (Draft.Node from in crowded)
        {
            int limit = group.CountIn(from.Region) - 2;
            IEnumerable<Draft.Node> targets = draft.Active.Where(node =>
                node.Region != from.Region && group.CountIn(node.Region) <= limit && draft.CanMove(group, from, node));
            if (Best(group, targets.Where(node => node.HasRoomFor(group)), from) is { } to)
            {
                draft.Move(group, from, to, MoveCause.RegionSpread);
            }
        }
    }

    private static Draft.Node? Best(Draft.Group group, IEnumerable<Draft.Node> nodes, Draft.Node? leaving) =>
        nodes.MinBy(node => Cost(group, node, leaving));

    private static (int InRegion, bool IsTight, int OfStore, int Total, long Weight) Cost(
        Draft.Group group, Draft.Node node, Draft.Node? leaving)
    {
        int inRegion = group.CountIn(node.Region) - (leaving?.Region == node.Region ? 1 : 0);
        return (inRegion, !node.HasRoomFor(group), group.Store.CountOn(node), node.Groups.Count, node.Weight);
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

        if (from.IsRetired || Array.Exists(free, node => draft.CanMove(group, from, node)))
        {
            return "No node that may take the replica has enough disk space for it. Add a node, or free some space.";
        }

        string place = from.Region.Length > 0 && draft.Allows(group.Store, from) ? $"region '{from.Region}' or " : "";
        return $"Any move would put more replicas in one region. Add a node in {place}a new region. To give the region "
            + "up, stop and drain the node; its replicas move once it has been down for ReplaceVoterAfter.";
    }
}
