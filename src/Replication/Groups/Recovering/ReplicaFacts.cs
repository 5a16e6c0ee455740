using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Groups.Recovering;

/// <summary>What a recovery knows about one surviving replica.</summary>
/// <param name="Node">Its node.</param>
/// <param name="Record">The node's record of the group. The founders are not sent.</param>
/// <param name="Term">Its current term.</param>
/// <param name="Committed">The last entry that it knows to be committed.</param>
/// <param name="Tail">The last entry of each term after that.</param>
/// <param name="WrittenAt">The time of its newest entry.</param>
/// <param name="Members">The latest membership in its log.</param>
/// <param name="Traits">Its condition.</param>
internal sealed record ReplicaFacts(
    NodeId Node, GroupRecord Record, Term Term, LogId Committed, IReadOnlyList<LogId> Tail, HybridTimestamp WrittenAt,
    Membership Members, ReplicaTraits Traits)
{
    public LogId Last => Tail.Count > 0 ? Tail[^1] : Committed;

    public bool Is(ReplicaTraits trait) => (Traits & trait) != 0;

    /// <summary>Tells whether its log has, or had, an entry that is committed.</summary>
    public bool Holds(LogId committed) =>
        committed.Index <= Committed.Index
        || Tail.FirstOrDefault(end => end.Index >= committed.Index).Term == committed.Term;
}

/// <summary>The numbers are sent between nodes.</summary>
[Flags]
internal enum ReplicaTraits : byte
{
    None = 0,
    Witness = 1,
    Leader = 2,

    /// <summary>Its log allows it to start an election.</summary>
    Eligible = 4,

    /// <summary>It has received the group's log up to an entry that names it.</summary>
    Complete = 8,
    Damaged = 16,

    /// <summary>The commit rule needs more than this replica.</summary>
    UnableAlone = 32,

    /// <summary>The commit rule needs a lost member.</summary>
    UnableWithSurvivors = 64,

    /// <summary>Its members are the founders, which no entry of its log names.</summary>
    HasFounders = 128,
}
