using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>Work that a kind of state machine needs from its group besides applying entries, such as expiring leases.
/// Stepped by the group's executor.</summary>
internal interface IGroupDuties
{
    /// <summary>Gets whether the published state is in a format that does not serve, so no lease may cover it.
    /// </summary>
    bool AwaitsFormat { get; }

    /// <summary>Runs at the end of each turn, and returns when it wants the next one.</summary>
    Instant Run(ReplicaGroup group, TurnContext turn);

    /// <summary>Tells whether the leader must keep clients' writes waiting.</summary>
    bool HoldsWrites(ReplicaGroup group, TurnContext turn);

    /// <summary>Tells whether this node must keep linearizable reads waiting.</summary>
    bool HoldsReads(ReplicaGroup group, TurnContext turn) => false;

    /// <summary>Tells whether a payload renews or ends a lease or a claim. Delaying it would add to an overload, so it
    /// may pass writes that wait. Called for every small proposal.</summary>
    bool IsUrgent(ReadOnlySpan<byte> payload);

    /// <summary>Tells whether the group must ignore a peer's messages.</summary>
    bool Ignores(ReplicaGroup group, TurnContext turn, NodeId peer);

    /// <summary>Tells which timestamp an entry should exceed, and whether its proposer wants a response as soon as it
    /// is appended.</summary>
    (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload);
}
