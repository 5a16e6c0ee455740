using Replication.Cluster.Nodes;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>A node's part in spreading leaders: carries out the coordinator's orders, and tells the catalog of a
/// restart and of an operator's transfers.</summary>
internal sealed class LeaderTransfers(PlacementContext context, LeaderBalancer balancer)
{
    private readonly SortedDictionary<long, Transfer> _ordered = [];
    private readonly SortedDictionary<long, (ChooseLeader Choice, TimeSpan Deadline)> _chosen = [];
    private bool _hasRestarted = context.Node.ReplicaCount > 0;
    private long? _askedAt;

    public bool IsBusy => _ordered.Count > 0;

    private PlacementState State => context.View.State;

    private PlacementSettings Settings => context.Settings;

    public void Received(LeaderOrder order)
    {
        if (context.Node.StatusOf(order.Group) is { } status)
        {
            _ordered[order.Group.Value] = new(order, status.Raft.CommitIndex, context.Clock + Settings.Interval);
        }
    }

    /// <summary>Records an operator's transfer, so that no later spreading undoes it.</summary>
    public void Received(ChooseLeader choice) =>
        _chosen[choice.Group.Value] = (choice, context.Clock + Settings.StuckAfter);

    /// <param name="local">The placed groups on this node.</param>
    public void Step(IReadOnlyList<PlacedGroup> local)
    {
        foreach (Transfer transfer in _ordered.Values.ToArray())
        {
            if (context.Clock >= transfer.Deadline || TryStart(transfer))
            {
                _ordered.Remove(transfer.Order.Group.Value);
            }
        }

        foreach ((long id, (ChooseLeader choice, TimeSpan deadline)) in _chosen.ToArray())
        {
            if (!State.HasRecord || context.Clock >= deadline || State.Roster.Leaders.Contains(new(id, choice.Node)))
            {
                _chosen.Remove(id);
            }
            else
            {
                context.Submit(choice);
            }
        }

        // The wait keeps leaders off a node that restarts again and again.
        if (_hasRestarted && State.HasRecord && context.Clock >= Settings.BalanceAfter)
        {
            _askedAt ??= State.Version;
            _hasRestarted = local.FirstOrDefault(group => group.Name != group.Store) is { } partition
                && State.Unspread.GetValueOrDefault(partition.Store) <= _askedAt;
            if (_hasRestarted)
            {
                context.Submit(new SpreadLeaders(context.Self));
            }
        }
    }

    // Writes wait during a transfer, so it starts only when the target is close behind.
    private bool TryStart(Transfer transfer)
    {
        (GroupId id, NodeId target) = transfer.Order;
        if (State.Find(id) is not { Move: null } group || !State.Unspread.ContainsKey(group.Store)
            || context.Node.StatusOf(id) is not { } status || !MembershipDriver.IsSettled(status)
            || !SwapCheck.HasReached(status, target, transfer.Mark)
            || !balancer.MayBalance(id, group.Store, context.Self, target))
        {
            return false;
        }

        context.Logger.SpreadingLeader(group.Name, target.Value);
        context.Node.TransferLeadership(id, target);
        return true;
    }

    private sealed record Transfer(LeaderOrder Order, LogIndex Mark, TimeSpan Deadline);
}
