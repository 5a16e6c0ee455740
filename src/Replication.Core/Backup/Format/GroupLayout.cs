using Replication.Primitives;

namespace Replication.Backup.Format;

/// <summary>How a placed group was laid out. The property names are part of the format.</summary>
/// <param name="Replicas">The number of replicas that the catalog wants.</param>
/// <param name="StoreId">The catalog's id of the store or log, which all its partitions share.</param>
internal sealed record GroupLayout(int Replicas, long StoreId)
{
    /// <summary>Says why some copies do not add up to whole stores and logs; null if they do.</summary>
    public static string? FindGap(IEnumerable<GroupState> copies)
    {
        foreach (var store in copies.Where(copy => copy.Partition is not null).GroupBy(copy => copy.Store))
        {
            if (store.DistinctBy(copy => copy.Layout!.StoreId).Skip(1).Any())
            {
                return $"has partitions of '{store.Key}' from before and after it was deleted and created again";
            }

            string[] all = PartitionName.GroupsOf(store.Key, store.First().Partition!.Value.Count);
            if (all.Except(store.Select(copy => copy.Name)).FirstOrDefault() is { } missing)
            {
                return $"lacks the partition '{missing}' of '{store.Key}'";
            }
        }

        return null;
    }

    /// <summary>Replaces the items of each partitioned store or log with one.</summary>
    /// <param name="items">One item for each group.</param>
    /// <param name="combine">Gets the store's name, and its partitions' items in order.</param>
    public static T[] Combine<T>(IEnumerable<(GroupState State, T Item)> items, Func<string, T[], T> combine) =>
    [
        .. items.OrderBy(each => each.State.Store, StringComparer.Ordinal).ThenBy(each => each.State.Partition?.Index)
            .GroupBy(each => (each.State.Store, IsSplit: each.State.Partition is not null), each => each.Item)
            .Select(store => store.Key.IsSplit ? combine(store.Key.Store, [.. store]) : store.First()),
    ];
}
