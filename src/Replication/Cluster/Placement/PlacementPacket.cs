using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>What placement agents tell each other.</summary>
internal abstract record PlacementPacket;

/// <summary>What a node tells every other node once per interval.</summary>
/// <param name="Version">The version of the sender's state.</param>
/// <param name="IsCoordinator">Whether it leads the catalog, and has applied the entries of earlier terms.</param>
/// <param name="IsDiskFull">Whether its disk is below the reserve, or a recent copy did not fit.</param>
/// <param name="Replicas">How many placed replicas its disk holds.</param>
/// <param name="Heard">The nodes that have reported to it in the last interval.</param>
/// <param name="Notes">The moves that it carries out.</param>
/// <param name="Led">The placed groups that it leads. The coordinator gets them while it spreads leaders, and with
/// self-healing so does a node that leads at least two groups more.</param>
internal sealed record NodeReport(
    long Version, bool IsCoordinator, bool IsDiskFull, int Replicas, IReadOnlyList<NodeId> Heard,
    IReadOnlyList<MoveNote> Notes, IReadOnlyList<GroupId> Led) : PlacementPacket
{
    /// <summary>Gets its free space and the sizes of some replicas; null in a cluster without the record.</summary>
    public SpaceReport? Space { get; init; }
}

/// <summary>What a group's leader says about its move. Without an obstacle, the move makes progress.</summary>
internal sealed record MoveNote(GroupId Group, long Generation, MovePhase Phase, string? Obstacle);

/// <summary>Asks the coordinator to propose commands.</summary>
internal sealed record CommandBatch(IReadOnlyList<PlacementCommand> Commands) : PlacementPacket;

/// <summary>Asks for a <see cref="StateCopy"/>.</summary>
internal sealed record StateRequest : PlacementPacket;

/// <summary>A committed state and the catalog's members, for a node that the catalog's log does not reach.</summary>
internal sealed record StateCopy(PlacementState State, Membership Members, LogIndex MembersIndex) : PlacementPacket;

/// <summary>Asks whether a replica works right now. If so, the receiver returns the packet as a reply.</summary>
internal sealed record ReplicaProbe(GroupId Group, long Generation, Term Term, long Round, bool IsReply)
    : PlacementPacket;

/// <summary>Asks a group's leader to transfer its leadership.</summary>
internal sealed record LeaderOrder(GroupId Group, NodeId Target) : PlacementPacket;
