using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Diagnostics;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Plans and starts moves during one term in which this node leads the catalog.</summary>
/// <remarks>It stores nothing. Its commands carry conditions, so those of a deposed coordinator do no harm.</remarks>
internal sealed class PlacementCoordinator(
    PlacementContext context, Term term, LeaderOrders leaders, ReplicationMetrics? metrics)
{
    // Nothing announces a change of the residency rules, so even an unchanged cluster is planned now and then.
    private const int PlanLifetimeIntervals = 500;
    private const int SpaceLifetimeIntervals = 5;
    private readonly MoveWatch _watch = new(context, metrics);
    private PlannerNode[] _nodes = [];
    private TimeSpan _changedAt = context.Clock;
    private bool _wasRebalancing;
    private Schedule? _schedule;
    private StartMoves? _starting;
    private HashSet<PlannedMove> _loggedMoves = [];
    private string? _loggedObstacle;

    public Term Term => term;

    private PlacementSettings Settings => context.Settings;

    private TimeSpan StableFor => context.Clock - _changedAt;

    public void Step(PlacementView view)
    {
        PlacementState state = view.State;
        foreach (NodeId gone in state.Draining
            .Where(node => view.Members.Find(node) is null && state.Roster.Find(node)?.State != NodeState.Leaving))
        {
            context.Submit(new SetDraining(gone, IsDraining: false));
        }

        _watch.Step(view);
        Observe(view);
        PlacedGroup[] active = [.. state.Moving.Where(group => group.Move!.IsActive)];
        Schedule schedule = _schedule = Refresh(view, active.Length);

        // Groups that were stuck go last, so that they cannot take every turn.
        IEnumerable<MoveStart> ready = schedule.Queue
            .Where(start => _watch.RetryAt(start.Move.Group) <= context.Clock && view.ObstacleOf(start.Move) is null)
            .OrderBy(start => _watch.RetryAt(start.Move.Group));
        MoveStart[] urgent = [.. schedule.Queue.Where(start => IsUrgent(view, start.Move))];
        List<(NodeId From, NodeId To)> running = [.. active.Select(group => (group.Move!.From, group.Move.To))];
        MakeRoom(view, urgent, running);
        Start(view, urgent.Length > 0 ? urgent : ready, running);
        leaders.Step(view, active.Concat(ready.Select(start => state.Find(start.Move.Group)!)));

        // A node that was just added, or is briefly unreachable, would be left without its share.
        bool awaitsNode = state.Count > 0 && StableFor < Settings.AbandonAfter
            && view.Nodes.Any(node => node is { IsReachable: false, IsDead: false, IsDraining: false });
        if (state.IsRebalancing && schedule.Version == state.Version && schedule.IsEmpty && active.Length == 0
            && state.Unspread.IsEmpty && !awaitsNode)
        {
            context.Submit(new EndRebalance(state.Decisions));
        }
    }

    private void Observe(PlacementView view)
    {
        PlannerNode[] nodes = view.PlannerNodes(replacesDead: true);
        if (!nodes.SequenceEqual(_nodes) || view.State.IsRebalancing != _wasRebalancing)
        {
            (_nodes, _wasRebalancing, _changedAt, _schedule) = (nodes, view.State.IsRebalancing, context.Clock, null);
        }
    }

    // Planning thousands of groups is too costly to repeat after every step of every move.
    private Schedule Refresh(PlacementView view, int active)
    {
        PlacementState state = view.State;
        bool isStable = (Settings.IsAutomatic || Settings.IsDryRun) && StableFor >= Settings.BalanceAfter;
        if (_schedule is { } old && old.IsStable == isStable && old.Queue.TrueForAll(IsCurrent))
        {
            old.Queue.RemoveAll(start => state.Find(start.Move.Group)?.Generation != start.Generation);
            TimeSpan lifetime = old.Version == state.Version || active >= Settings.MaxMoves
                ? (old.DependsOnSpace ? SpaceLifetimeIntervals : PlanLifetimeIntervals) * Settings.Interval
                : active == 0 && (state.IsRebalancing || !old.IsEmpty) ? TimeSpan.Zero : Settings.Interval;
            if (context.Clock - old.MadeAt < lifetime)
            {
                return old;
            }
        }

        bool heals = Settings.IsAutomatic && !Settings.IsDryRun;
        PlacementPlan plan = view.Plan(state.IsRebalancing || (heals && isStable), state.IsRebalancing || heals);
        LogBlocked(state, plan);
        if (Settings.IsDryRun && plan.Moves.Count == 0 && active == 0)
        {
            LogDryRun(state, view.Plan(isStable, replacesDead: true));
        }

        List<MoveStart> queue =
        [
            .. plan.Moves.DistinctBy(move => move.Group).Where(move => state.Find(move.Group)!.Move is null)
                .Select(move => new MoveStart(move, state.Find(move.Group)!.Generation)),
        ];
        return new Schedule(state.Version, context.Clock, isStable, plan.Moves.Count == 0, queue)
        {
            DependsOnSpace = plan.DependsOnSpace,
            Basis = state,
        };

        // Which replica a group gives up depends on its count, and on the draining nodes.
        bool IsCurrent(MoveStart start) => !start.Move.To.IsNone || (ReferenceEquals(old.Basis.Draining, state.Draining)
            && old.Basis.Find(start.Move.Group)?.Replicas == state.Find(start.Move.Group)?.Replicas);
    }

    // A group that was stuck before must not cancel other moves again and again.
    private bool IsUrgent(PlacementView view, PlannedMove move) =>
        move.Cause == MoveCause.DeadNode && !view.HealthOf(move.From).IsReachable
        && _watch.RetryAt(move.Group) == TimeSpan.Zero && view.ObstacleOf(move) is null;

    private void MakeRoom(PlacementView view, MoveStart[] urgent, List<(NodeId From, NodeId To)> running)
    {
        NodeId[] targets = [.. urgent.Select(start => start.Move.To).Distinct()];
        bool hasFreeTarget = targets.Any(node => HasRoom(running, node));
        if (targets.Length > 0 && (!hasFreeTarget || running.Count >= Settings.MaxMoves))
        {
            _watch.Preempt(view.State, move => view.HealthOf(move.From).IsReachable
                && (hasFreeTarget || targets.Contains(move.From) || targets.Contains(move.To)));
        }
    }

    private bool HasRoom(List<(NodeId From, NodeId To)> running, NodeId node) =>
        node.IsNone || running.Count(move => move.From == node || move.To == node) < Settings.MaxMovesPerNode;

    private void Start(PlacementView view, IEnumerable<MoveStart> ready, List<(NodeId From, NodeId To)> running)
    {
        if (running.Count >= Settings.MaxMoves
            || (_starting?.Decisions == view.State.Decisions && !context.IsNewInterval))
        {
            return;
        }

        List<MoveStart> starts = [];
        foreach (MoveStart start in ready.TakeWhile(_ => running.Count < Settings.MaxMoves))
        {
            if (HasRoom(running, start.Move.To)
                && (HasRoom(running, start.Move.From) || !view.HealthOf(start.Move.From).IsReachable))
            {
                starts.Add(start);
                running.Add((start.Move.From, start.Move.To));
            }
        }

        if (starts.Count > 0)
        {
            _starting = new StartMoves(view.State.Decisions, starts);
            context.Submit(_starting);
        }
    }

    private void LogBlocked(PlacementState state, PlacementPlan plan)
    {
        BlockedMove? first = plan.Blocked.Count > 0 ? plan.Blocked[0] : null;
        if (first is not null && first.Obstacle != _loggedObstacle)
        {
            context.Logger.MovesBlocked(plan.Blocked.Count, state.Find(first.Group)!.Name, first.Obstacle);
        }

        _loggedObstacle = first?.Obstacle;
    }

    private void LogDryRun(PlacementState state, PlacementPlan plan)
    {
        foreach (PlannedMove move in plan.Moves.Except(_loggedMoves))
        {
            string name = state.Find(move.Group)!.Name;
            context.Logger.WouldMove(name, move.From.Value, move.To.Value, move.Cause);
        }

        _loggedMoves = [.. plan.Moves];
    }

    // The queue has the next move of each group that is not moving.
    private sealed record Schedule(long Version, TimeSpan MadeAt, bool IsStable, bool IsEmpty, List<MoveStart> Queue)
    {
        public bool DependsOnSpace { get; init; }

        public required PlacementState Basis { get; init; }
    }
}
