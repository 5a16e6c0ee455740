using Replication.Cluster.Placement.Planning;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Where the catalog has placed a group. Immutable.</summary>
/// <param name="Id">The group.</param>
/// <param name="Name">Its name, such as <c>orders#3/12</c>.</param>
/// <param name="Replicas">How many replicas it should have.</param>
/// <param name="Nodes">Its voters when the last move ended; none if a quorum recovery lost the group.</param>
internal sealed record PlacedGroup(GroupId Id, string Name, int Replicas, IReadOnlyList<NodeId> Nodes)
{
    public const long FirstGeneration = 1;

    /// <summary>Gets a number that rises when a move starts and when it ends.</summary>
    public long Generation { get; init; } = FirstGeneration;

    /// <summary>Gets a committed entry of the group at which <see cref="Nodes"/> were its only members; zero if they
    /// have never changed. It proves the removal of every other node. A quorum recovery sets only the index.
    /// </summary>
    public LogId SettledAt { get; init; }

    public ReplicaMove? Move { get; init; }

    /// <summary>Gets the name of its store or log, which all partitions share.</summary>
    public string Store => PartitionName.StoreOf(Name);

    /// <summary>Gets the nodes that may be members: the voters, and the target of a move.</summary>
    public IReadOnlyList<NodeId> Holders => Move is { To.IsNone: false } ? [.. Nodes, Move.To] : Nodes;

    /// <summary>Gets the voters as they are expected to be after the move in progress.</summary>
    public IReadOnlyList<NodeId> ExpectedNodes =>
        Move is { IsActive: true } ? [.. Holders.Where(node => node != Move.From)] : Nodes;

    /// <summary>Gets whether it was unplaced, and its leader has yet to report its members. Until then, any node may be
    /// one.</summary>
    public bool IsBeingPlaced => Move is { Cause: MoveCause.Placing };

    /// <summary>Gets whether it has stopped growing at an even size. One voter less tolerates as many failures.
    /// </summary>
    public bool HasSpareVoter => Nodes.Count > 2 && Nodes.Count % 2 == 0 && Nodes.Count < Replicas;

    public bool IsOn(NodeId node) => Nodes.Contains(node) || Move?.To == node;

    /// <summary>Tells whether the leader of a term may take the move over. One that was deposed before the last move
    /// ended may not: it would report members that are no longer true.</summary>
    public bool MayBeClaimedIn(Term term) => term >= SettledAt.Term && term > (Move?.Term ?? Term.Zero);
}

/// <summary>A change of a placed group's members that is in progress.</summary>
/// <param name="From">The node that gives up its replica; none if the group grows, and in a repair.</param>
/// <param name="To">The node that gets a replica; none if the group shrinks, and in a repair.</param>
/// <param name="Cause">Why the replica moves.</param>
internal sealed record ReplicaMove(NodeId From, NodeId To, MoveCause Cause)
{
    /// <summary>Gets the term of the one leader of the group that may change its members; zero if none may.</summary>
    public Term Term { get; init; }

    /// <summary>Gets whether the target has durably recorded a replica of this generation.</summary>
    public bool HasJoined { get; init; }

    /// <summary>Gets whether the move is to be undone. It still completes if the voters are already swapped.</summary>
    public bool IsCancelled { get; init; }

    /// <summary>Gets whether no replica moves, and the group and the catalog are only brought into agreement.</summary>
    public bool IsRepair => From.IsNone && To.IsNone;

    /// <summary>Gets whether it changes the voters, and so counts toward the limits.</summary>
    public bool IsActive => !IsRepair && !IsCancelled;

    /// <summary>Tells whether a group with these voters has made the move.</summary>
    public bool IsMadeIn(IEnumerable<NodeId> voters) =>
        To.IsNone ? !IsRepair && !voters.Contains(From) : voters.Contains(To);
}
