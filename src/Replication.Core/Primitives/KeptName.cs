namespace Replication.Primitives;

/// <summary>The name under which a standby keeps a deleted store or log, such as <c>orders~deleted-1a2b3c4d</c>.
/// </summary>
/// <remarks>A group with such a name serves nothing. The catalog allows no <c>~</c> in other names.</remarks>
internal static class KeptName
{
    private const string Marker = "~deleted-";
    private const int SuffixLength = 17;

    /// <param name="store">The store's name, of which a very long one loses its end.</param>
    /// <param name="id">Its first group.</param>
    public static string Of(string store, GroupId id)
    {
        int length = Math.Min(store.Length, PartitionName.MaxStoreLength - SuffixLength);
        length -= char.IsHighSurrogate(store[length - 1]) ? 1 : 0;
        return $"{store[..length]}{Marker}{id.Value & uint.MaxValue:x8}";
    }

    /// <summary>Tells whether a store or one of its partitions has such a name.</summary>
    public static bool IsKept(string group) => group.Contains(Marker, StringComparison.Ordinal)
        && PartitionName.StoreOf(group) is { Length: > SuffixLength } store
        && store.AsSpan(store.Length - SuffixLength).StartsWith(Marker, StringComparison.Ordinal);

    /// <summary>Removes the suffix from a kept store's name. Any other name is returned unchanged.</summary>
    public static string Trim(string store) => IsKept(store) ? PartitionName.StoreOf(store)[..^SuffixLength] : store;

    public static string Explain(string group) =>
        $"'{PartitionName.StoreOf(group)}' is the kept copy of a deleted store or log, and serves nothing. To use it, "
        + "run 'replication standby restore'.";
}
