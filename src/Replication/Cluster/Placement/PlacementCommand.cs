using Replication.Cluster.Placement.Planning;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>A change of the <see cref="PlacementState"/>. One whose condition no longer holds changes nothing, so the
/// agents' commands may be repeated, delayed and reordered.</summary>
internal abstract record PlacementCommand;

/// <summary>Marks a node as draining, or removes the mark. Moves that contradict this are cancelled.</summary>
internal sealed record SetDraining(NodeId Node, bool IsDraining) : PlacementCommand;

/// <summary>Requests a rebalance, or renews the request.</summary>
internal sealed record RequestRebalance : PlacementCommand;

/// <summary>Withdraws the request and cancels the moves in progress, except those off draining nodes.</summary>
internal sealed record CancelRebalance : PlacementCommand;

/// <summary>Ends a rebalance, if <see cref="PlacementState.Decisions"/> is unchanged.</summary>
internal sealed record EndRebalance(long Decisions) : PlacementCommand;

/// <summary>Starts moves, if <see cref="PlacementState.Decisions"/> is unchanged.</summary>
internal sealed record StartMoves(long Decisions, IReadOnlyList<MoveStart> Moves) : PlacementCommand;

/// <summary>A move, and the generation of the group that it was planned for.</summary>
internal sealed record MoveStart(PlannedMove Move, long Generation);

/// <summary>Removes a store from <see cref="PlacementState.Unspread"/>, unless it was added again.</summary>
internal sealed record EndSpread(string Store, long Since) : PlacementCommand;

/// <summary>Records a quorum recovery: one node is the only voter of the groups that it kept, and the others are lost.
/// </summary>
internal sealed record RecoverPlacement(NodeId Node, IReadOnlyList<KeptGroup> Kept) : PlacementCommand;

/// <summary>A group that survived a recovery, and the index from which the recovered node is its only member.</summary>
internal sealed record KeptGroup(GroupId Id, LogIndex AloneAt);

/// <summary>A command that applies to one generation of one group.</summary>
internal abstract record MoveCommand(GroupId Group, long Generation) : PlacementCommand;

/// <summary>Starts a repair that the leader of a term has already claimed.</summary>
internal sealed record StartRepair(GroupId Group, long Generation, Term Term) : MoveCommand(Group, Generation);

/// <summary>Sets <see cref="ReplicaMove.HasJoined"/>.</summary>
internal sealed record ConfirmJoin(GroupId Group, long Generation) : MoveCommand(Group, Generation);

/// <summary>Raises <see cref="ReplicaMove.Term"/>.</summary>
internal sealed record ClaimMove(GroupId Group, long Generation, Term Term) : MoveCommand(Group, Generation);

/// <summary>Sets <see cref="ReplicaMove.IsCancelled"/>. A move that nobody has claimed ends at once.</summary>
internal sealed record CancelMove(GroupId Group, long Generation) : MoveCommand(Group, Generation);

/// <summary>Ends a move, if the sender still has the claim.</summary>
/// <param name="Group">The group.</param>
/// <param name="Generation">The generation of the move.</param>
/// <param name="Nodes">All members of the group's committed configuration.</param>
/// <param name="SettledAt">A committed entry of the sender's term with that configuration.</param>
internal sealed record FinishMove(GroupId Group, long Generation, IReadOnlyList<NodeId> Nodes, LogId SettledAt)
    : MoveCommand(Group, Generation);
