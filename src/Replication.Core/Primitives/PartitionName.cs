using System.Globalization;

namespace Replication.Primitives;

/// <summary>The name of a partition's group, such as <c>orders#3/12</c>.</summary>
/// <remarks>It includes the count, so a client, link or backup of a store that was partitioned differently cannot
/// address the wrong keys. The catalog allows no <c>#</c> in other names.</remarks>
/// <param name="Store">The name of the partitioned store or log.</param>
/// <param name="Index">The partition, from 0.</param>
/// <param name="Count">The number of partitions.</param>
internal readonly record struct PartitionName(string Store, int Index, int Count)
{
    public const int MaxCount = 1024;

    /// <summary>The longest name of a partitioned store. It leaves room for the suffix in 128 characters.</summary>
    public const int MaxStoreLength = 118;

    /// <summary>Lists the group names of a store's partitions, in order.</summary>
    public static string[] GroupsOf(string store, int count) =>
        [.. Enumerable.Range(0, count).Select(index => new PartitionName(store, index, count).ToString())];

    /// <summary>Gets the store of a partition's group. Any other name is returned unchanged.</summary>
    public static string StoreOf(string group) => TryParse(group, out PartitionName name) ? name.Store : group;

    /// <summary>Accepts exactly the names that <see cref="ToString"/> produces.</summary>
    public static bool TryParse(string group, out PartitionName name)
    {
        name = default;
        int hash = group.IndexOf('#', StringComparison.Ordinal);
        int slash = hash > 0 ? group.IndexOf('/', hash) : -1;
        if (slash < 0
            || !TryParseNumber(group.AsSpan()[(hash + 1)..slash], out int index)
            || !TryParseNumber(group.AsSpan(slash + 1), out int count)
            || index >= count || count > MaxCount)
        {
            return false;
        }

        name = new PartitionName(group[..hash], index, count);
        return true;
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Store}#{Index}/{Count}");

    private static bool TryParseNumber(ReadOnlySpan<char> text, out int value) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out value)
        && text is not ['0', _, ..] && char.IsAsciiDigit(text[^1]);
}
