using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Cluster.Placement.Shell;
using Replication.Hosting;
using Replication.Invoking.Routing;
using Replication.Primitives;

namespace Replication.Backup.Shell;

/// <summary>Exports a host's own groups, and each placed group from a node that serves it. Thread-safe.</summary>
internal sealed class ClusterBackupSource(
    IBackupSource local, GroupRouter router, HostPlacement placement, ReplicaHostOptions options) : IBackupSource
{
    public TimeSpan RetryTime => options.WriteTimeout;

    public Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken cancellationToken) =>
        local.GetGroupsAsync(cancellationToken);

    public Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken cancellationToken) =>
        local.GetCatalogAsync(cancellationToken);

    public ValueTask ReleaseAsync(string store, long holdId, CancellationToken cancellationToken) =>
        SourceOf(store).ReleaseAsync(store, holdId, cancellationToken);

    public Task<GroupState> ExportAsync(
        ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken cancellationToken)
    {
        (string group, string store) = (request.Group, PartitionName.StoreOf(request.Group));
        if (router.IsPlaced(group) && !router.Serves(group) && !placement.Allows(store, options.NodeId))
        {
            throw new AccessDeniedException(
                $"A residency rule keeps '{store}' out of the region of node {options.NodeId}. Back it up from a node "
                + "in an allowed region, and name only the other groups here.");
        }

        return SourceOf(group).ExportAsync(request, write, cancellationToken);
    }

    private IBackupSource SourceOf(string group) => router.IsPlaced(group) ? router.BackupSourceOf(group) : local;
}
