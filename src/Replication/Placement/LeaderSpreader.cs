using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Placement;

/// <summary>Plans the transfers that spread a store's leaders, once after it was created or moved or a node has
/// restarted. Runs on the coordinator, and leaves the transfers to each <see cref="LeaderBalancer"/>.</summary>
/// <remarks>Each change evens out the store's own leaders, or leaves them as even and evens out the totals. It
/// therefore ends.</remarks>
internal sealed class LeaderSpreader(PlacementContext context, Action<NodeId, LeaderOrder> send)
{
    private const int MaxTransfers = 32;
    private readonly SortedDictionary<long, (NodeId Target, TimeSpan Deadline)> _ordered = [];
    private readonly Dictionary<GroupId, NodeId> _leaders = [];
    private readonly Dictionary<NodeId, int> _totals = [];
    private Dictionary<EndSpread, TimeSpan> _startedAt = [];
    private TimeSpan _dueAt;

    /// <param name="view">The cluster.</param>
    /// <param name="moving">The groups that are moving or will move soon. Their stores wait.</param>
    public void Step(PlacementView view, IEnumerable<PlacedGroup> moving)
    {
        if (view.State.Unspread.IsEmpty || context.Clock < _dueAt)
        {
            return;
        }

        _dueAt = context.Clock + (context.Settings.Interval / 8);
        FindLeaders(view);
        HashSet<string> waiting = [.. moving.Select(group => group.Store)];
        ILookup<string, PlacedGroup> stores = view.State.Groups.Where(group => group.Nodes.Count > 0)
            .ToLookup(group => group.Store, StringComparer.Ordinal);
        Dictionary<EndSpread, TimeSpan> before = _startedAt;
        _startedAt = [];
        foreach ((string store, long since) in view.State.Unspread.Where(each => !waiting.Contains(each.Key)))
        {
            EndSpread end = new(store, since);
            if (_ordered.Count < MaxTransfers || before.ContainsKey(end))
            {
                _startedAt[end] = before.GetValueOrDefault(end, context.Clock);
                TimeSpan age = context.Clock - _startedAt[end];
                if (age >= context.Settings.StuckAfter || Spread(view, [.. stores[store]], since, age))
                {
                    context.Submit(end);
                }
            }
        }
    }

    private static IEnumerable<NodeId> Candidates(PlacementView view, PlacedGroup group, NodeId leader)
    {
        if (view.State.Roster.Leaders.GetValueOrDefault(group.Id.Value) == leader)
        {
            return [];
        }

        // Raft would take the leadership back from a lower priority.
        NodeHealth[] nodes = [.. group.Nodes.Select(view.HealthOf).Where(node => node.IsReachable)];
        int? priority = nodes.Max(node => node.Member?.Priority);
        return nodes.Where(node => node.IsUsable && node.Member?.Priority == priority).Select(node => node.Id);
    }

    // A transfer that was ordered counts as done. A group that two nodes report has no known leader.
    private void FindLeaders(PlacementView view)
    {
        _leaders.Clear();
        foreach (NodeHealth node in view.Nodes.Where(node => node.IsReachable))
        {
            foreach (GroupId group in node.Report?.Led ?? [])
            {
                _leaders[group] = _leaders.ContainsKey(group) ? NodeId.None : node.Id;
            }
        }

        foreach ((long id, (NodeId target, TimeSpan deadline)) in _ordered.ToArray())
        {
            if (_leaders.GetValueOrDefault(new GroupId(id)) == target || context.Clock >= deadline)
            {
                _ordered.Remove(id);
            }
            else
            {
                _leaders[new GroupId(id)] = target;
            }
        }

        _totals.Clear();
        foreach (NodeId leader in view.State.Groups.Select(LeaderOf))
        {
            Count(leader, 1);
        }
    }

    // Returns whether the store's leaders are as even as they can be.
    private bool Spread(PlacementView view, PlacedGroup[] groups, long since, TimeSpan age)
    {
        bool isKnown = groups.All(group => !LeaderOf(group).IsNone) && view.Nodes.All(node =>
            node is not { IsReachable: true, Member.HoldsData: true } || node.Report?.Version >= since);
        if (!isKnown && age < context.Settings.ReportLifetime)
        {
            return false;
        }

        while (_ordered.Count < MaxTransfers)
        {
            if (FindChain(view, groups) is not { } chain)
            {
                return isKnown && !groups.Any(group => _ordered.ContainsKey(group.Id.Value));
            }

            foreach (LeaderOrder order in chain)
            {
                send(_leaders[order.Group], order);
                Count(_leaders[order.Group], -1);
                Count(order.Target, 1);
                _leaders[order.Group] = order.Target;
                _ordered[order.Group.Value] = (order.Target, context.Clock + (3 * context.Settings.Interval));
            }
        }

        return false;
    }

    // The busiest node may share no group with an idle one. A breadth-first search finds transfers through others.
    private LeaderOrder[]? FindChain(PlacementView view, PlacedGroup[] groups)
    {
        ILookup<NodeId, PlacedGroup> led = groups.Where(group => !LeaderOf(group).IsNone).ToLookup(LeaderOf);
        foreach (NodeId source in led.Select(each => each.Key).OrderByDescending(Load))
        {
            Dictionary<NodeId, LeaderOrder[]> chains = new() { [source] = [] };
            List<NodeId> reached = [source];
            for (int at = 0; at < reached.Count; at++)
            {
                foreach (PlacedGroup group in led[reached[at]].Where(group => !_ordered.ContainsKey(group.Id.Value)))
                {
                    foreach (NodeId next in Candidates(view, group, reached[at]).Where(id => !chains.ContainsKey(id)))
                    {
                        chains[next] = [.. chains[reached[at]], new LeaderOrder(group.Id, next)];
                        reached.Add(next);
                    }
                }
            }

            NodeId target = reached.MinBy(Load);
            int gap = Load(source).Own - Load(target).Own;
            if (gap >= 2 || (gap == 1 && Load(source).Total - Load(target).Total >= 2))
            {
                return chains[target];
            }
        }

        return null;

        (int Own, int Total) Load(NodeId node) => (led[node].Count(), _totals.GetValueOrDefault(node));
    }

    private NodeId LeaderOf(PlacedGroup group) => _leaders.GetValueOrDefault(group.Id);

    private void Count(NodeId node, int change) => _totals[node] = _totals.GetValueOrDefault(node) + change;
}
