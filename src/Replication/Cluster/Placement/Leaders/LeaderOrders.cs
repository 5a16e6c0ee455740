using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Sends the transfers that the <see cref="LeaderBalancer"/> chooses for the stores whose leaders are yet to
/// be spread, and waits for them. Runs on the coordinator.</summary>
internal sealed class LeaderOrders(PlacementContext context, LeaderBalancer balancer, Action<NodeId, LeaderOrder> send)
{
    private const int MaxTransfers = 32;
    private readonly SortedDictionary<long, (NodeId Target, TimeSpan Deadline)> _ordered = [];
    private readonly Dictionary<GroupId, NodeId> _leaders = [];
    private LeaderLoads _loads = new();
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
                if (age >= context.Settings.StuckAfter || Spread(end, [.. stores[store]], age))
                {
                    context.Submit(end);
                }
            }
        }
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

        _loads = new();
        foreach (PlacedGroup group in view.State.Groups)
        {
            _loads.Add(LeaderOf(group), group.Store);
        }
    }

    // Returns whether the store's leaders are as even as they can be.
    private bool Spread(EndSpread request, PlacedGroup[] groups, TimeSpan age)
    {
        (string store, long since) = request;
        bool isKnown = groups.All(group => !LeaderOf(group).IsNone) && context.View.Nodes.All(node =>
            node is not { IsReachable: true, Member.HoldsData: true } || node.Report?.Version >= since);
        if (!isKnown && age < context.Settings.ReportLifetime)
        {
            return false;
        }

        while (_ordered.Count < MaxTransfers)
        {
            ILookup<NodeId, PlacedGroup> movable = groups
                .Where(group => !LeaderOf(group).IsNone && !_ordered.ContainsKey(group.Id.Value)).ToLookup(LeaderOf);
            if (balancer.FindChain(store, movable, _loads) is not { } chain)
            {
                return isKnown && !groups.Any(group => _ordered.ContainsKey(group.Id.Value));
            }

            foreach (LeaderOrder order in chain)
            {
                send(_leaders[order.Group], order);
                _loads.Add(_leaders[order.Group], store, -1);
                _loads.Add(order.Target, store);
                _leaders[order.Group] = order.Target;
                _ordered[order.Group.Value] = (order.Target, context.Clock + (3 * context.Settings.Interval));
            }
        }

        return false;
    }

    private NodeId LeaderOf(PlacedGroup group) => _leaders.GetValueOrDefault(group.Id);
}
