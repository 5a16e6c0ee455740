using Replication.Cluster.Levels;
using Replication.Groups;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Cluster.Record;

/// <summary>What a <see cref="RecordAgent"/> sees of its node, and what it can do there.</summary>
/// <remarks>No call blocks. An action may be dropped: the agent repeats it until it sees the effect.</remarks>
internal interface IRecordNode
{
    NodeId Id { get; }

    ITransport Transport { get; }

    int Incarnation { get; }

    /// <summary>Gets the cluster's founders; nobody on a node that joined.</summary>
    Membership Founders { get; }

    /// <summary>Gets a committed state, however old.</summary>
    CatalogState Catalog { get; }

    /// <summary>Gets the status of the catalog's group; null if this node has none.</summary>
    GroupStatus? CatalogStatus { get; }

    /// <summary>Gets a number that changes whenever a group is added or removed.</summary>
    int GroupsVersion { get; }

    /// <summary>Gets the highest level that a node's release supports; none if the node is not connected.</summary>
    ClusterLevel LevelOf(NodeId node) =>
        node == Id || Transport.IsConnectedTo(node) ? Transport.LevelOf(node) : ClusterLevel.None;

    /// <summary>Lists the unplaced groups, without the catalog.</summary>
    IReadOnlyList<HeldGroup> ListGroups();

    /// <summary>Lists the members of the groups that this node belongs to, in order.</summary>
    NodeId[] ListNodes();

    /// <summary>Tells whether the residency rules allow a store on a node.</summary>
    bool Allows(string store, NodeId node);

    /// <summary>Durably stops founding declared groups, and then raises the promised level.</summary>
    void Promise(ClusterLevel level, bool isFounding);

    /// <summary>Founds the catalog's group, without waiting for the absent founders.</summary>
    void FoundCatalog();

    void Propose(IReadOnlyList<CatalogChange> changes);

    /// <summary>Saves a group's record, and then posts a <see cref="FoundCommand"/>.</summary>
    void Found(GroupRecord record, Membership founders);

    /// <summary>Removes a declared group that has never run.</summary>
    void Discard(GroupRecord record);
}

/// <summary>An unplaced group of this node.</summary>
/// <param name="Record">What the disk records of it.</param>
/// <param name="IsDeclared">Whether the node's startup definition has it, or once had it.</param>
/// <param name="Status">Its status; null for a state machine whose code the node lacks.</param>
/// <param name="IsIsolated">See <see cref="ReplicaGroup.IsIsolated"/>.</param>
internal sealed record HeldGroup(GroupRecord Record, bool IsDeclared, GroupStatus? Status, bool IsIsolated)
{
    public bool HasLog => Status?.Raft.LastLogId != LogId.Zero;

    public Membership Members => Status?.Raft.Membership ?? Membership.None;
}
