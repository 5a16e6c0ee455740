using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>A cluster's nodes, the replicas of its placed groups, and their moves, at one moment.</summary>
public sealed record ClusterPlacement
{
    /// <summary>Gets the nodes, in order of their ids.</summary>
    public IReadOnlyList<ClusterNode> Nodes { get; init; } = [];

    /// <summary>Gets the placed groups, in order of store and partition. Other groups are on every node.</summary>
    public IReadOnlyList<GroupPlacement> Groups { get; init; } = [];

    /// <summary>Gets the moves in progress.</summary>
    public IReadOnlyList<MoveInfo> Moves { get; init; } = [];

    /// <summary>Gets the moves that a drain or a requested rebalance has yet to start.</summary>
    public IReadOnlyList<MoveInfo> Pending { get; init; } = [];

    /// <summary>Gets the replicas that must move but cannot.</summary>
    public IReadOnlyList<MoveInfo> Blocked { get; init; } = [];

    /// <summary>Gets how many moves have completed in the life of the cluster.</summary>
    public long CompletedMoves { get; init; }

    /// <summary>Gets whether a requested rebalance has not finished.</summary>
    public bool IsRebalancing { get; init; }

    /// <summary>Gets whether a majority confirmed this state. Otherwise it is one node's last known copy.</summary>
    public bool IsCurrent { get; init; }

    /// <summary>Gets about how many bytes the running and pending moves have yet to copy, as far as that is known.
    /// </summary>
    public long RemainingBytes => Moves.Concat(Pending).Sum(move => move.RemainingBytes);

    /// <summary>Gets how long <see cref="RemainingBytes"/> take at the present rate; null if there is no rate yet.
    /// </summary>
    public TimeSpan? EstimatedTimeLeft => MoveInfo.TimeFor(RemainingBytes, Moves.Sum(move => move.BytesPerSecond));

    /// <summary>Gets the moves that a rebalance leaves out because their targets lack disk space.</summary>
    internal IReadOnlyList<MoveInfo> WithoutRoom { get; init; } = [];

    internal bool WasRebalanceCanceled { get; init; }

    /// <summary>Gets a number that orders the copies of different nodes.</summary>
    internal long Version { get; init; }
}

/// <summary>A node of the cluster.</summary>
/// <param name="Member">Its id, address, priority and region.</param>
/// <param name="Role">Its role in the catalog. A learner there still votes in the groups placed on it.</param>
public sealed record ClusterNode(ClusterMember Member, MemberRole Role)
{
    /// <summary>Gets its id.</summary>
    public NodeId Id => Member.NodeId;

    /// <summary>Gets whether it gives up its placed replicas and receives none.</summary>
    public bool IsDraining { get; init; }

    /// <summary>Gets whether the responding node is in contact with it.</summary>
    public bool IsReachable { get; init; }

    /// <summary>Gets whether its disk is below the reserve, or a copy did not fit in the last five minutes.</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>Gets the number of its placed replicas, including those that are arriving or leaving.</summary>
    public int Replicas { get; init; }
}

/// <summary>Where a placed group is.</summary>
/// <param name="Group">Its name, such as <c>orders#3/12</c> for a partition.</param>
/// <param name="Nodes">The nodes of its replicas. They change when a move completes.</param>
public sealed record GroupPlacement(string Group, IReadOnlyList<NodeId> Nodes)
{
    /// <summary>Gets the name of its store or log, which all partitions share.</summary>
    public string Store => PartitionName.StoreOf(Group);

    /// <summary>Gets how many replicas it should have. It has fewer after a restore, until nodes are added.</summary>
    public int Replicas { get; init; }
}

/// <summary>The replacement of one replica.</summary>
/// <param name="Group">The name of the group.</param>
/// <param name="From">The node that gives it up; none if the group only gains a replica.</param>
/// <param name="To">The node that receives it; none if no node can, or if the group only loses a replica.</param>
/// <param name="Reason">Why it moves.</param>
public sealed record MoveInfo(string Group, NodeId From, NodeId To, MoveReason Reason)
{
    /// <summary>Gets why the move cannot proceed, and what to do; null if no obstacle is known.</summary>
    public string? Obstacle { get; init; }

    /// <summary>Gets whether the new replica is receiving the data.</summary>
    public bool IsCopying { get; init; }

    /// <summary>Gets about how many bytes the move copies; 0 if none, or if the size is not known yet.</summary>
    public long Bytes { get; init; }

    /// <summary>Gets how many of the <see cref="Bytes"/> have arrived.</summary>
    public long CopiedBytes { get; init; }

    /// <summary>Gets the mean rate of the copy; 0 unless it runs and has been measured.</summary>
    public long BytesPerSecond { get; init; }

    /// <summary>Gets how long the rest of the copy takes at that rate; null without one.</summary>
    public TimeSpan? EstimatedTimeLeft => TimeFor(RemainingBytes, BytesPerSecond);

    internal long RemainingBytes => Math.Max(0, Bytes - CopiedBytes);

    internal static TimeSpan? TimeFor(long bytes, long rate) =>
        rate > 0 ? TimeSpan.FromSeconds(Math.Min(Math.Ceiling((double)bytes / rate), int.MaxValue)) : null;
}

/// <summary>Why a replica moves.</summary>
public enum MoveReason
{
    /// <summary>A reason that this release does not know.</summary>
    None = 0,

    /// <summary>Its node is dead or has left the cluster.</summary>
    DeadNode = 1,

    /// <summary>Its node is draining.</summary>
    Drain = 2,

    /// <summary>A residency rule forbids its node.</summary>
    Residency = 3,

    /// <summary>The group can be spread better over regions.</summary>
    RegionSpread = 4,

    /// <summary>Its node holds more than its share.</summary>
    Balance = 5,

    /// <summary>The group has fewer replicas than it should, as after a restore.</summary>
    MissingReplica = 6,

    /// <summary>Its node's disk is below the reserve.</summary>
    DiskFull = 7,

    /// <summary>The group has more replicas than it should, because its count was lowered.</summary>
    SurplusReplica = 8,

    /// <summary>The group was on every node and is becoming placed. No data moves in this step.</summary>
    Placing = 9,
}

/// <summary>What a rebalance would do after the moves in progress.</summary>
/// <param name="Moves">The moves, the most urgent first.</param>
/// <param name="Blocked">The replicas that must move but cannot.</param>
public sealed record RebalancePlan(IReadOnlyList<MoveInfo> Moves, IReadOnlyList<MoveInfo> Blocked)
{
    /// <inheritdoc cref="ClusterPlacement.WithoutRoom"/>
    internal IReadOnlyList<MoveInfo> WithoutRoom { get; init; } = [];
}
