using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Groups.Recovering;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery;

/// <summary>What a <see cref="RecoveryAgent"/> sees of its node, and what it can do there.</summary>
internal interface IRecoveryNode
{
    NodeId Id { get; }

    Guid DirectoryId { get; }

    ITransport Transport { get; }

    /// <summary>Gets what the node has saved about being declared lost itself.</summary>
    DeclaredLoss Loss { get; }

    /// <summary>Gets what was last saved. The node drops the messages of the refused nodes, and does not step its
    /// controller while a recovery is unfinished.</summary>
    RecoveryProgress Progress { get; }

    /// <summary>Gets the records of the running replicas, including the catalog's.</summary>
    IReadOnlyList<GroupRecord> Replicas { get; }

    IReadOnlyList<GroupId> Freed { get; }

    IReadOnlyList<GroupId> Dormant { get; }

    /// <summary>Gets what the node's replica of the catalog has applied.</summary>
    CatalogMachine Applied { get; }

    /// <summary>Gets the newest states that the node has applied, saved or heard of.</summary>
    (CatalogState Catalog, PlacementState Placement) Known { get; }

    /// <summary>Replaces <see cref="Progress"/>, and returns when that is durable.</summary>
    void Save(RecoveryProgress progress);

    /// <summary>Drops all further messages of peers.</summary>
    void Disconnect();

    /// <summary>Replaces <see cref="Loss"/> durably, and ends the node.</summary>
    void Stop(DeclaredLoss loss);

    void Post(GroupId group, ReplicaCall call);

    /// <summary>Starts to free a placed replica. The agent repeats the call until the replica is gone.</summary>
    void Free(string name, RecoveredPlace place);
}
