using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Planning;

/// <summary>What the planner may do with a node.</summary>
internal enum PlannerNodeState
{
    /// <summary>It receives and gives up replicas.</summary>
    Active,

    /// <summary>It keeps its replicas and receives none, because it is unreachable.</summary>
    Frozen,

    /// <summary>It runs, and must give up all replicas.</summary>
    Draining,

    /// <summary>It is gone. Its replicas are replaced first.</summary>
    Dead,

    /// <summary>It lacks disk space. It receives no replicas, and is the first to give some up.</summary>
    Full,
}

/// <summary>A node that holds or may hold replicas.</summary>
/// <param name="Id">The node.</param>
/// <param name="Region">Its region; empty if it has none.</param>
/// <param name="State">What the planner may do with it.</param>
/// <param name="IsRetired">Whether it is down and an operator has given it up. Its replicas may then go to any region.
/// </param>
internal sealed record PlannerNode(
    NodeId Id, string Region, PlannerNodeState State = PlannerNodeState.Active, bool IsRetired = false)
{
    /// <summary>The region of a node that stands for a missing replica, which may go to any other.</summary>
    public const string Nowhere = "\0";
}

/// <summary>A placed group.</summary>
/// <param name="Id">The group.</param>
/// <param name="Store">The name of its store or log, which all partitions share.</param>
/// <param name="Nodes">The nodes of its replicas, as they will be after a move in progress.</param>
/// <param name="IsPinned">Whether none of its replicas can move. They still count toward their nodes' load.</param>
internal sealed record PlannerGroup(GroupId Id, string Store, IReadOnlyList<NodeId> Nodes, bool IsPinned = false)
{
    /// <summary>Gets the size of one replica; 0 if it is unknown.</summary>
    public long Bytes { get; init; }

    /// <summary>Gets how many replicas it may keep.</summary>
    public int MaxReplicas { get; init; } = int.MaxValue;
}

/// <summary>The cluster as the planner sees it. The order of the lists does not matter.</summary>
/// <param name="Nodes">The nodes. One that is missing but holds a replica counts as dead.</param>
/// <param name="Groups">The placed groups.</param>
/// <param name="Allows">Tells whether the residency rules allow a store on a node.</param>
internal sealed record PlannerInput(
    IReadOnlyList<PlannerNode> Nodes, IReadOnlyList<PlannerGroup> Groups, Func<string, NodeId, bool> Allows)
{
    /// <summary>Gets the commit rule of a store.</summary>
    public Func<string, CopyRule> CommitRuleOf { get; init; } = _ => CopyRule.Majority;

    /// <summary>Gets a node's space above its reserve, which is negative below it; null if it is unknown.</summary>
    public Func<NodeId, long?> FreeBytesOf { get; init; } = _ => null;

    /// <summary>Gets whether replicas leave nodes that are below their reserve, also without balancing.</summary>
    public bool RelievesFullNodes { get; init; }
}

/// <summary>Why a replica moves. The numbers are stored, and those after <see cref="Balance"/> need the record.
/// </summary>
internal enum MoveCause
{
    DeadNode,
    Drain,
    Residency,
    RegionSpread,
    Balance,
    DiskFull,
    Surplus,
    Placing,
}

/// <summary>The replacement of one replica or, without a target, its removal.</summary>
internal sealed record PlannedMove(GroupId Group, NodeId From, NodeId To, MoveCause Cause);

/// <summary>A replica that must move but cannot. The obstacle is a sentence that says what to do.</summary>
internal sealed record BlockedMove(GroupId Group, NodeId From, MoveCause Cause, string Obstacle);

/// <summary>What the planner wants.</summary>
/// <param name="Moves">The moves, the most urgent first. Those of one group must be made in this order.</param>
/// <param name="Blocked">The replicas that have nowhere to go.</param>
internal sealed record PlacementPlan(IReadOnlyList<PlannedMove> Moves, IReadOnlyList<BlockedMove> Blocked)
{
    /// <summary>Gets whether a node lacked space, so that the plan may change without any other event.</summary>
    public bool DependsOnSpace { get; init; }
}
