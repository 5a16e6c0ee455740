using System.Collections.Concurrent;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>The cluster as one node sees it at one moment. The coordinator and a dry run both plan from it. Immutable.
/// </summary>
internal sealed class PlacementView(
    PlacementState state, Membership members, IReadOnlyList<NodeHealth> nodes, Func<string, NodeId, bool> allows,
    Func<string, CopyRule> commitRuleOf)
{
    private readonly Dictionary<NodeId, NodeHealth> _byId = nodes.ToDictionary(node => node.Id);
    private ConcurrentDictionary<NodeId, string?>? _needed;

    public PlacementState State => state;

    public ReplicaSizes Sizes { get; init; } = ReplicaSizes.Unknown;

    /// <summary>Gets the catalog's members.</summary>
    public Membership Members => members;

    /// <summary>Gets the catalog's members and the other nodes that have replicas, in order of id.</summary>
    public IReadOnlyList<NodeHealth> Nodes => nodes;

    /// <summary>Gets the moves in progress, without repairs.</summary>
    public IReadOnlyList<MoveProgress> Moves =>
        [.. state.Moving.Where(group => !group.Move!.IsRepair || group.IsBeingPlaced).Select(ProgressOf)];

    public NodeHealth HealthOf(NodeId node) => _byId.GetValueOrDefault(node) ?? new NodeHealth(node, null);

    /// <summary>Gets the input for placing new groups.</summary>
    public PlannerInput ToPlannerInput() => InputOf(PlannerNodes(replacesDead: true), [.. PlannerGroups()]);

    /// <summary>Names a group for which a node must stay in the catalog; null if there is none. One without a majority
    /// needs the node's address. One that spans regions needs its region, to choose a replacement.</summary>
    public string? GroupThatNeeds(NodeId node) => (_needed ??= []).GetOrAdd(node, FindGroupThatNeeds);

    /// <summary>Plans the moves that follow those in progress. A move from no node adds a missing replica.</summary>
    /// <param name="balance">True to plan a rebalance, which also replaces dead nodes. False to plan only for draining
    /// and removed nodes, and for missing replicas.</param>
    public PlacementPlan Plan(bool balance = true) => Plan(balance, replacesDead: balance);

    public PlacementPlan Plan(bool balance, bool replacesDead)
    {
        StandIns standIns = new(PlannerNodes(replacesDead), Allows);
        ShortGroups small = new(this, Allows, commitRuleOf);
        PlannerGroup[] groups =
            [.. PlannerGroups().Select(group => standIns.Complete(group, small.GoalOf(state.Find(group.Id)!)))];
        PlacementPlan plan = PlanFor(standIns, groups, balance, replacesDead);

        // That plan may count on moves that a lost replica blocks. Plan the other groups again without those moves.
        HashSet<GroupId> pinned =
        [
            .. plan.Blocked.Select(move => move.Group).Except(plan.Moves.Select(move => move.Group))
                .Where(group => state.Find(group)!.ExpectedNodes.Any(node => HealthOf(node).IsGone)),
        ];
        if (pinned.Count == 0)
        {
            return small.Complete(plan);
        }

        groups = Array.ConvertAll(groups, group => group with { IsPinned = pinned.Contains(group.Id) });
        return small.Complete(plan with { Moves = PlanFor(standIns, groups, balance, replacesDead).Moves });
    }

    /// <summary>Lists the moves that a rebalance with nothing left to do would make if their targets had the room.
    /// </summary>
    public IEnumerable<PlannedMove> MovesWithoutRoom()
    {
        PlannerInput input = ToPlannerInput();
        return PlacementPlanner.Plan(input with { FreeBytesOf = _ => null }, balance: true).Moves.Where(move =>
            move.Cause is MoveCause.Balance or MoveCause.RegionSpread
            && input.FreeBytesOf(move.To) < 2 * Sizes.Of(move.Group));
    }

    /// <summary>Tells why a planned move cannot start now; null if it only waits for its turn.</summary>
    public string? ObstacleOf(PlannedMove move) =>
        state.Find(move.Group) is { } group ? ObstacleOf(group, move.From) : null;

    /// <summary>Gets what the leader of a group last reported about its move; null if nothing.</summary>
    public MoveNote? NoteOf(PlacedGroup group) => group.Holders.Select(HealthOf).Where(node => node.IsReachable)
        .SelectMany(node => node.Report?.Notes ?? [])
        .FirstOrDefault(note => note.Group == group.Id && note.Generation == group.Generation);

    /// <summary>Lists the nodes as the planner sees them.</summary>
    public PlannerNode[] PlannerNodes(bool replacesDead) =>
    [
        .. nodes.Where(node => node.Member is { HoldsData: true }).Select(node => new PlannerNode(
            node.Id,
            node.Member!.Value.Region,
            node.IsUsable ? PlannerNodeState.Active
            : node.IsDraining && node.IsReachable ? PlannerNodeState.Draining
            : node.IsDraining || (node.IsDead && replacesDead) ? PlannerNodeState.Dead
            : node is { IsReachable: true, IsDiskFull: true } ? PlannerNodeState.Full
            : PlannerNodeState.Frozen,
            IsRetired: node.IsDraining && (node.IsDead || IsReplacedElsewhere(node)))),
    ];

    // The operator has chosen another region for a node that is down. Waiting would only leave its groups short.
    private bool IsReplacedElsewhere(NodeHealth node) =>
        !node.IsReachable && state.Roster.Find(node.Id) is { } old
        && HealthOf(old.Successor) is { IsUsable: true, Member: { } successor }
        && successor.Region != old.Member.Region;

    private PlacementPlan PlanFor(StandIns standIns, PlannerGroup[] groups, bool balance, bool heals)
    {
        PlacementPlan plan =
            PlacementPlanner.Plan(InputOf(standIns.Nodes, groups) with { RelievesFullNodes = heals }, balance);

        // To the planner, a running node that has left the catalog is dead too. Its replicas can go only afterwards.
        int dead = plan.Moves.TakeWhile(move => move.Cause is MoveCause.DeadNode or MoveCause.Surplus).Count();
        PlannedMove[] moves =
        [
            .. plan.Moves.Select(move => move with { From = standIns.OriginalOf(move.From) })
                .Select((move, at) => (Move: move, IsFirst: at < dead && !HealthOf(move.From).IsReachable))
                .OrderByDescending(each => each.IsFirst).Select(each => each.Move),
        ];
        var obstacles = moves.DistinctBy(move => move.Group).ToDictionary(move => move.Group, LastingObstacleOf);
        string full = string.Concat(
            nodes.Where(node => node.IsDiskFull).Select(node => $" Node {node.Id} lacks disk space."));
        return new PlacementPlan(
            [.. moves.Where(move => obstacles[move.Group] is null)],
            [
                .. plan.Blocked.Select(move =>
                    move with { From = standIns.OriginalOf(move.From), Obstacle = move.Obstacle + full }),
                .. moves.Where(move => obstacles[move.Group] is not null)
                    .Select(move => new BlockedMove(move.Group, move.From, move.Cause, obstacles[move.Group]!)),
            ])
        {
            DependsOnSpace = plan.DependsOnSpace,
        };
    }

    private PlannerInput InputOf(IReadOnlyList<PlannerNode> planned, PlannerGroup[] groups) =>
        new(planned, groups, Allows)
        {
            CommitRuleOf = commitRuleOf,
            FreeBytesOf = node => Sizes.FreeBytesOf(HealthOf(node), state),
        };

    private IEnumerable<PlannerGroup> PlannerGroups() => state.Groups.Where(group => group.Nodes.Count > 0)
        .Select(group => new PlannerGroup(group.Id, group.Store, group.ExpectedNodes)
        {
            Bytes = Sizes.Of(group.Id) ?? 0,
            MaxReplicas = state.HasRecord ? group.Replicas : int.MaxValue,
        });

    // A node proves its region when it connects. An unreachable one receives nothing, and must not look forbidden.
    private bool Allows(string store, NodeId node) => !HealthOf(node).IsReachable || allows(store, node);

    private MoveProgress ProgressOf(PlacedGroup group)
    {
        ReplicaMove move = group.Move!;
        MoveNote? note = NoteOf(group);
        return move.IsCancelled
            ? new(group, MovePhase.Cancelling, ObstacleOf(group, NodeId.None))
            : new(group, note?.Phase ?? MovePhase.Starting, ObstacleOf(group, move.From) ?? note?.Obstacle);
    }

    // What keeps a group's first move from ever starting. A rebalance must not wait for it.
    private string? LastingObstacleOf(PlannedMove move)
    {
        PlacedGroup group = state.Find(move.Group)!;
        NodeHealth? gone = group.ExpectedNodes.Select(HealthOf).FirstOrDefault(node => node.IsGone);
        return !HasMajority(group, node => !node.IsDead) ? NoMajority(group)
            : gone is not null && HealthOf(move.From).IsReachable
                ? $"Node {gone.Id} has another replica and is down. Start that node, or replace it first."
                : null;
    }

    private string? ObstacleOf(PlacedGroup group, NodeId from) =>
        !HasMajority(group, node => node.IsReachable) ? NoMajority(group)
        : HealthOf(from).IsReachable && Unreachable(group).FirstOrDefault() is { IsNone: false } down
            ? $"Node {down} has another replica and is unreachable. Start that node, or drain it."
            : null;

    private string? FindGroupThatNeeds(NodeId node) => state.Groups.FirstOrDefault(group => group.Nodes.Contains(node)
        && (!HasMajority(group, other => other.Id != node && other.IsReachable) || SpansRegions(group)))?.Name;

    private bool SpansRegions(PlacedGroup group) =>
        group.Nodes.Select(id => members.Find(id)?.Region).OfType<string>().Distinct().Count() > 1;

    private bool HasMajority(PlacedGroup group, Func<NodeHealth, bool> counts) =>
        2 * group.Nodes.Select(HealthOf).Count(counts) > group.Nodes.Count;

    private IEnumerable<NodeId> Unreachable(PlacedGroup group) => group.Nodes.Where(id => !HealthOf(id).IsReachable);

    private string NoMajority(PlacedGroup group) =>
        $"The group has no majority. Start its unreachable nodes: {string.Join(", ", Unreachable(group))}. If they are "
        + $"lost for good, run 'replication recover --lost-nodes {string.Join(',', Unreachable(group))}'.";
}
