using Replication.Cluster.Nodes;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>What a <see cref="PlacementAgent"/> sees of its node, and what it can do there.</summary>
/// <remarks>No call blocks. An action may be dropped: the agent repeats it until it sees the effect.</remarks>
internal interface IPlacementNode
{
    NodeId Id { get; }

    ITransport Transport { get; }

    /// <summary>Gets whether the disk is below its reserve. Thread-safe.</summary>
    bool IsDiskFull { get; }

    /// <summary>Gets how often a snapshot did not fit on the disk since the process started.</summary>
    int RefusedCopies { get; }

    /// <summary>Gets the disk space above the reserve, which is negative below it; null until it is measured.</summary>
    long? FreeBytes { get; }

    /// <summary>Gets how many groups run here, placed or not.</summary>
    int GroupCount { get; }

    /// <summary>Gets a committed state, however old. Thread-safe.</summary>
    PlacementState State { get; }

    /// <summary>Gets the status of the catalog's group; null if this node has none. Thread-safe.</summary>
    GroupStatus? CatalogStatus { get; }

    /// <summary>Gets how many placed replicas the disk holds.</summary>
    int ReplicaCount { get; }

    /// <summary>Gets the id of the catalog's group; the default if this node has none.</summary>
    GroupId CatalogId { get; }

    /// <summary>Gets the groups that run here, with the catalog, in any order.</summary>
    IEnumerable<GroupId> Groups { get; }

    /// <summary>Gets the members of all groups that this node belongs to, in any order.</summary>
    IEnumerable<NodeId> Peers { get; }

    FlushSummary ReadFlushes(Instant now);

    /// <summary>Tells whether this node cannot run a group, such as for lack of its code. Thread-safe.</summary>
    bool IsDormant(UnplacedGroup group);

    /// <summary>Gets the status as of the group's last turn; null if no replica runs here.</summary>
    GroupStatus? StatusOf(GroupId group);

    /// <summary>Gets what the disk durably records of a placed group; the default if nothing.</summary>
    ReplicaRecord RecordOf(GroupId group);

    /// <summary>Tells whether the residency rules allow a store on a node, which may be this one. Thread-safe.
    /// </summary>
    bool AllowsPlacement(string store, NodeId node);

    /// <summary>Proposes commands to the catalog as one entry. Called only on the catalog's leader.</summary>
    void ProposeToCatalog(IReadOnlyList<PlacementCommand> commands);

    /// <summary>Posts a proposal to a group. It must not be dropped while the replica runs.</summary>
    void Propose(GroupId group, Proposal proposal);

    void TransferLeadership(GroupId group, NodeId target);

    /// <summary>Starts a replica of the first generation with the group's original founders, unless the disk has a
    /// record of the group.</summary>
    void Found(PlacedGroup group);

    /// <summary>Durably turns a running unplaced replica into a placed one of the first generation.</summary>
    void Adopt(PlacedGroup group);

    /// <summary>Records the group's generation, unless the disk has a later one. Keeps a replica that is there, and
    /// otherwise starts an empty one that waits to be added.</summary>
    void Join(PlacedGroup group);

    /// <summary>Deletes a replica's data and keeps its term and vote, unless the disk has a later generation.
    /// </summary>
    void Free(PlacedGroup group);
}

/// <summary>What a node's disk records of a placed group.</summary>
/// <param name="Generation">The generation in which the replica was founded, joined or freed; 0 if never.</param>
/// <param name="IsHeld">Whether the node has the replica.</param>
internal readonly record struct ReplicaRecord(long Generation, bool IsHeld);
