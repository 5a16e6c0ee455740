using Replication.Primitives;

namespace Replication.Kv;

/// <summary>Validates the keys and indexes that a caller gives to a store.</summary>
internal static class KeyChecks
{
    /// <param name="key">The key.</param>
    /// <param name="limits">The limits.</param>
    /// <param name="position">Where in a batch; -1 if it stands alone.</param>
    /// <exception cref="ArgumentException">It is empty or too large.</exception>
    public static void CheckKey(ReadOnlyMemory<byte> key, KeyValueLimits limits, int position)
    {
        if (key.IsEmpty)
        {
            throw new ArgumentException(
                $"The key{At(position)} is empty; it must have 1 to {limits.KeyBytesMax} bytes.");
        }

        if (key.Length > limits.KeyBytesMax)
        {
            throw new ArgumentException(
                $"The key{At(position)} has {key.Length} bytes; KeyBytesMax is {limits.KeyBytesMax}. Shorten the key.");
        }

        if (limits.Partition.Count > 1)
        {
            KeyOwnership.CheckKey(key.Span, limits.Partition);
        }
    }

    /// <summary>Refuses an index that a store, or a partition of one, could never keep.</summary>
    public static void CheckIndex(IndexDefinition index, PartitionName partition)
    {
        ArgumentNullException.ThrowIfNull(index);
        if (LibraryKeys.Overlaps(index.PrefixBytes))
        {
            throw new ArgumentException(
                $"The prefix of index {index} includes keys that the library uses. Choose one such as 'orders/'.");
        }

        if (index.IsUnique && partition.Count > 1
            && KeyOwnership.PartitionOf(KeyRange.Prefix(index.PrefixBytes), partition.Count) is null)
        {
            throw new ArgumentException(
                $"Index {index} cannot be unique, because its keys are spread over the {partition.Count} partitions "
                + $"of store '{partition.Store}'. Keep them in one partition with a tag in the prefix, such as "
                + "'{users}/', and move existing items to that prefix. Or make the unique value the item's id.");
        }
    }

    public static string At(int position) => position < 0 ? string.Empty : $" of operation {position}";
}
