using System.Collections.Immutable;
using Replication.Federation.Planning;

namespace Replication.Federation.Caching;

/// <summary>The keys of a cache at one moment. Immutable.</summary>
internal sealed record CacheState(ImmutableSortedSet<KeyValueItem> Items, long Bytes)
{
    // The tree node and the two arrays of an entry.
    private const int EntryOverheadBytes = 176;

    public static CacheState Empty { get; } = new(
        ImmutableSortedSet.Create<KeyValueItem>(
            Comparer<KeyValueItem>.Create((a, b) => KeyRanges.Compare(a.Key, b.Key))),
        0);

    /// <summary>Gets the store's position; all zero for several partitions, which each have their own.</summary>
    public StorePosition Position { get; init; }

    /// <summary>Gets the oldest <see cref="Freshness.CurrentAt"/> of the partitions.</summary>
    public TimeSpan? CurrentAt { get; init; }

    /// <summary>Gets whether the store's policy hides or masks part of the range.</summary>
    public bool IsFiltered { get; init; }

    public CacheState Apply(IEnumerable<(KeyValueItem Item, bool IsDelete)> changes)
    {
        (ImmutableSortedSet<KeyValueItem>.Builder items, long bytes) = (Items.ToBuilder(), Bytes);
        foreach ((KeyValueItem item, bool isDelete) in changes)
        {
            if (items.TryGetValue(item, out KeyValueItem old))
            {
                items.Remove(old);
                bytes -= old.Key.Length + old.Value.Length + EntryOverheadBytes;
            }

            if (!isDelete)
            {
                // A slice would keep its whole response alive.
                items.Add(item with { Key = item.Key.ToArray(), Value = item.Value.ToArray() });
                bytes += item.Key.Length + item.Value.Length + EntryOverheadBytes;
            }
        }

        return this with { Items = items.ToImmutable(), Bytes = bytes };
    }

    public int CountBefore(ReadOnlyMemory<byte> key)
    {
        int index = Items.IndexOf(new() { Key = key });
        return index < 0 ? ~index : index;
    }
}
