using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>What a <see cref="StandbyAgent"/> sees of its node, and what it can do there. Thread-safe.</summary>
/// <remarks>The agent waits only through this, the catalog's client and the link transport, so a simulation can run
/// it. Failures are <see cref="ReplicationException"/>s.</remarks>
internal interface IStandbyNode
{
    NodeId Id { get; }

    /// <summary>Gets the cluster's id, transport and limits, and the guard that all groups of the node share.</summary>
    LinkEnvironment Environment { get; }

    /// <summary>Gets the group that keeps the record. It also supplies the clock.</summary>
    GroupClient Catalog { get; }

    /// <summary>Gets a committed record, however old; null if there is none. It is the same instance until it changes.
    /// </summary>
    StandbyRecord? Record { get; }

    IKeptCatalog Kept { get; }

    /// <summary>Gets this node's stores and logs, without kept copies.</summary>
    IEnumerable<LinkedGroup> Groups { get; }

    /// <summary>Gets the cluster's stores, logs and state machines. It is the same instance until they change.
    /// </summary>
    ListedStore[] Stores { get; }

    /// <summary>Gets the other nodes that hold data and may reply.</summary>
    IEnumerable<NodeId> Peers { get; }

    NodeList Addresses { get; }

    /// <summary>Gets whether this node can take no more data.</summary>
    bool IsFull { get; }

    /// <summary>Returns once <see cref="Record"/> and <see cref="Stores"/> include every committed change.</summary>
    ValueTask CatchUpAsync(CancellationToken cancellationToken);

    /// <summary>Commits a record if the current one has the version before it, and then catches up.</summary>
    ValueTask<bool> TrySetAsync(StandbyRecord record, CancellationToken cancellationToken);

    /// <summary>Says why this cluster may not hold a store; null if it may.</summary>
    string? RefusalOf(ListedStore store);

    Task CreateAsync(ListedStore store, CancellationToken cancellationToken);

    /// <summary>Has another node's <see cref="StandbyAgent.ServeNodeAsync"/> handle a request, at most once.</summary>
    ValueTask<ReadOnlyMemory<byte>> AskAsync(
        NodeId node, ReadOnlyMemory<byte> request, TimeSpan timeout, CancellationToken cancellationToken);
}
