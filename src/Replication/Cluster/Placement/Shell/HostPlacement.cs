using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Shell;

/// <summary>Reads and changes the cluster's placement from any node. Thread-safe.</summary>
internal sealed class HostPlacement(
    CatalogContext host, CatalogReplica replica, CatalogClient client, PlacementAgent agent)
{
    private volatile ClusterView _view = new(CatalogState.Empty, PlacementState.Empty, Membership.None);

    /// <summary>Gets what this node knows, without I/O. It is the same instance until something changes.</summary>
    public ClusterView View
    {
        get
        {
            (ClusterView view, CatalogState catalog, PlacementState placement) = (_view, replica.State, agent.State);
            Membership nodes = host.Groups.Catalog is { } group ? CatalogContext.MembersOf(group) : Membership.None;
            bool isSame = view.Catalog.Changes.Count == catalog.Changes.Count
                && view.Placement.Version == placement.Version
                && (ReferenceEquals(view.Nodes, nodes) || view.Nodes.Equals(nodes));
            return isSame ? view : _view = new ClusterView(catalog, placement, nodes);
        }
    }

    /// <summary>Gets the health of the nodes and the progress of the moves.</summary>
    public PlacementView Status => agent.View();

    public bool IsPlaced(string group) =>
        replica.State.Groups.GetValueOrDefault(group) is { } entry
        && (entry.Replicas > 0 || host.Records.IsFreed(entry.Group.Id));

    /// <summary>Tells whether a name is that of a placed group or of a partitioned store.</summary>
    /// <remarks>A node that has just started may not have applied the creation again, so its replicas count too.
    /// </remarks>
    public bool IsPlacedName(string name) => host.Groups.Find(name)?.Record.IsPlaced
        ?? (IsPlaced(name) || replica.State.GroupsOf(name) is [{ Replicas: > 0 }, ..]
            || host.Records.Groups.Any(group => group.IsPlaced && PartitionName.StoreOf(group.Name) == name));

    /// <summary>Gets the members of a group that is pinned to other nodes, and of which this node has only an unused
    /// replica; null for any other group.</summary>
    public Membership? FindPinnedElsewhere(string group) =>
        host.Groups.Find(group) is { } own && CatalogContext.MembersOf(own).Find(host.Self) is null
        && agent.State.Roster.Find(own.Id) is { IsPinned: true } pinned && !pinned.Lists(host.Self)
            ? pinned.Members
            : null;

    /// <inheritdoc cref="CatalogContext.Allows"/>
    public bool Allows(string store, NodeId node) => host.Allows(store, node);

    /// <summary>Reads linearizably.</summary>
    public Task<ClusterView> ReadAsync(CancellationToken cancellationToken) => client.RunAsync(
        async token =>
        {
            await client.ReadAsync(token).ConfigureAwait(false);
            return View;
        },
        cancellationToken);

    /// <inheritdoc cref="CatalogClient.RequireRecordAsync(IEnumerable{NodeId}, CancellationToken)"/>
    public Task<ClusterView> RequireRecordAsync(IEnumerable<NodeId> leaving, CancellationToken token) =>
        client.RunAsync(
            async either =>
            {
                await client.RequireRecordAsync(leaving, either).ConfigureAwait(false);
                return View;
            },
            token);

    /// <summary>Returns whether a command changed anything, once <see cref="View"/> includes it.</summary>
    public async Task<bool> ProposeAsync(PlacementCommand command, CancellationToken cancellationToken)
    {
        await RequireRecordAsync([], cancellationToken).ConfigureAwait(false);
        bool isChanged = await client.RunAsync(token => client.ProposeAsync([command], token), cancellationToken)
            .ConfigureAwait(false);
        await ReadAsync(cancellationToken).ConfigureAwait(false);
        return isChanged;
    }

    /// <exception cref="ArgumentException">The group is placed.</exception>
    public void RefuseRemoval(string group)
    {
        // A quorum recovery can lose the creation of a group that this node has. Nothing else would remove that.
        bool isOrphan = host.Incarnation > 1 && host.Groups.Find(group) is not null
            && host.Groups.Catalog?.Client.Status is { } status && status.AppliedId == status.Raft.LastLogId
            && !IsPlaced(group);
        if (IsPlacedName(group) && !isOrphan)
        {
            throw new ArgumentException(
                $"The cluster places '{group}', so it cannot be removed from one node. Drain the node to move its "
                    + $"replicas away, or delete '{PartitionName.StoreOf(group)}' with DeleteStoreAsync.",
                nameof(group));
        }
    }
}
