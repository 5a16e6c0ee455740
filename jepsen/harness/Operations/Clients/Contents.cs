using Replication;

namespace Harness.Operations.Clients;

/// <summary>Reads and compares what groups hold.</summary>
internal static class Contents
{
    /// <summary>Describes an item by everything that a copy must keep.</summary>
    public static string Of(KeyValueItem item) => $"{item.ValueAsString()} at revision {item.ModRevision}";

    public static Task<Dictionary<string, string>> OfAsync(IKeyValueStore store, ReadConsistency consistency) =>
        store.EnumerateAsync(new RangeQuery(KeyRange.All), consistency)
            .ToDictionaryAsync(item => item.KeyAsString(), Of).AsTask();

    public static Task<List<string>> OfAsync(IReplicatedLog log) =>
        log.ReadAsync(1).Select(record => record.ReadString()).ToListAsync().AsTask();

    /// <summary>Describes the first difference between a copy and its original; null if there is none.</summary>
    public static string? Difference(
        IReadOnlyDictionary<string, string> copy, IReadOnlyDictionary<string, string> source)
    {
        string? key = copy.Keys.Union(source.Keys).Order(StringComparer.Ordinal)
            .FirstOrDefault(each => copy.GetValueOrDefault(each) != source.GetValueOrDefault(each));
        return key is null
            ? null
            : $"'{key}' is {copy.GetValueOrDefault(key, "absent")} "
                + $"instead of {source.GetValueOrDefault(key, "absent")}";
    }
}
