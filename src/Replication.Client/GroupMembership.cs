using Replication.Grpc;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>Who belongs to a group, as its leader says, or another node if none is known.</summary>
public sealed record GroupMembership
{
    /// <summary>Gets the group's name.</summary>
    public required string Group { get; init; }

    /// <summary>Gets the members; those before the change as well while one is under way.</summary>
    public required Membership Members { get; init; }

    /// <summary>Gets whether a change is not committed yet.</summary>
    public required bool IsChanging { get; init; }

    /// <summary>Gets the leader; none if the node that answered knows none.</summary>
    public required NodeId Leader { get; init; }

    /// <summary>Gets whether the cluster chooses the members; see <see cref="ReplicationClient.Cluster"/>.</summary>
    public bool IsPlaced { get; init; }

    /// <summary>Tells whether the group is a partition of a store or log.</summary>
    internal bool IsPartitionOf(string store) =>
        IsPlaced && Group != store && Primitives.PartitionName.StoreOf(Group) == store;
}
