using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>The members of a group, as its leader reports them, or another node if no leader is known.</summary>
public sealed record GroupMembership
{
    /// <summary>Gets the group's name.</summary>
    public required string Group { get; init; }

    /// <summary>Gets the members. During a change, it has both the old and the new ones.</summary>
    public required Membership Members { get; init; }

    /// <summary>Gets whether a change is not committed yet.</summary>
    public required bool IsChanging { get; init; }

    /// <summary>Gets the leader that the responding node knows; <c>NodeId.None</c> if it knows none.</summary>
    public required NodeId Leader { get; init; }

    /// <summary>Gets whether the cluster chooses the members; see <see cref="ReplicationClient.Cluster"/>.</summary>
    public bool IsPlaced { get; init; }

    /// <summary>Tells whether the group is a partition of a store or log.</summary>
    internal bool IsPartitionOf(string store) =>
        IsPlaced && Group != store && Primitives.PartitionName.StoreOf(Group) == store;
}
