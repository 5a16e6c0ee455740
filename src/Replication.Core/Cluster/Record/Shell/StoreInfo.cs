using Replication.Backup.Creating;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Hosting;

/// <summary>A store or log, as <c>ListStoresAsync</c> shows it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Kind">Whether it is a store or a log.</param>
/// <param name="Id">Its group id, or that of its first partition. A name that is created again gets another.</param>
/// <param name="IsInCatalog">False for an unplaced group that comes from a startup definition, or was created per node.
/// </param>
public sealed record StoreInfo(string Name, GroupKind Kind, GroupId Id, bool IsInCatalog)
{
    /// <summary>Gets whether it comes from a startup definition, which a deploy may have dropped since. With the
    /// cluster record, it is then on every node, unless it is placed or pinned.</summary>
    public bool IsDeclared { get; init; }

    /// <summary>Gets how many nodes should hold it, or each of its partitions; null if it is not placed.</summary>
    public int? Replicas { get; init; }

    /// <summary>Gets the number of partitions; null if it is not partitioned.</summary>
    public int? Partitions { get; init; }

    /// <summary>Gets what it is a restored copy of.</summary>
    internal RestoreOrigin? Origin { get; init; }

    /// <summary>Lists the groups of those stores and logs that are in the catalog.</summary>
    internal static ListedGroup[] GroupsOf(IEnumerable<StoreInfo> stores) =>
    [
        .. stores.Where(store => store.IsInCatalog).SelectMany(
            store => store.Partitions is int count ? PartitionName.GroupsOf(store.Name, count) : [store.Name],
            (store, group) => new ListedGroup(group, IsPlaced: store.Replicas is not null)
            {
                IsStore = store.Kind == GroupKind.KeyValueStore,
                IsRestoredCopy = store.Origin is not null,
            }),
    ];
}
