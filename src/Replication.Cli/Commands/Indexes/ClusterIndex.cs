using Replication.Kv;
using Replication.Patterns.Partitioning;

namespace Replication.Cli.Commands;

/// <summary>An index in one store or partition.</summary>
/// <param name="Store">The store or partition.</param>
/// <param name="Partition">Its number if the command covers all partitions; otherwise null.</param>
/// <param name="Info">The state of the index there; null if it should have the index, but lacks it.</param>
internal sealed record IndexPart(IKeyValueStore Store, int? Partition, IndexInfo? Info);

/// <summary>An index with its state in all partitions that a command covers.</summary>
internal sealed record ClusterIndex(IndexDefinition Definition, IReadOnlyList<IndexPart> Parts)
{
    /// <summary>Gets the sum of its parts, in the worst of their states.</summary>
    public IndexInfo Total => new(Definition, WorstState)
    {
        IsEnforced = Parts.All(part => part.Info is { IsEnforced: true }),
        ScannedKeys = Parts.Sum(part => part.Info?.ScannedKeys ?? 0),
        DuplicateValues = Parts.Sum(part => part.Info?.DuplicateValues ?? 0),
        OversizedItems = Parts.Sum(part => part.Info?.OversizedItems ?? 0),
        UnreadableItems = Parts.Sum(part => part.Info?.UnreadableItems ?? 0),
        OutdatedItems = Parts.Sum(part => part.Info?.OutdatedItems ?? 0),
    };

    /// <summary>Gets whether a partition lacks it, as after an interrupted creation or drop.</summary>
    public bool IsPartial => Parts.Any(part => part.Info is null);

    private IndexState WorstState =>
        Parts.Any(part => part.Info?.State == IndexState.Invalid) ? IndexState.Invalid
        : Parts.Any(part => part.Info?.State == IndexState.Building) ? IndexState.Building
        : IndexState.Ready;

    /// <summary>Reads the indexes of the store or partition that the user chose.</summary>
    public static async Task<ClusterIndex[]> ListAsync(ClientContext context, ReadConsistency level)
    {
        PartitionedStore? whole = await context.OpenWholeStoreAsync();
        IReadOnlyList<IKeyValueStore> stores = whole?.Partitions ?? [await context.OpenPartitionAsync()];
        IndexListing[] listings =
            await PartitionCalls.EachAsync(stores, (store, stop) => store.ListIndexesAsync(level, stop), default);
        context.ReportLevel(level, listings.Max(listing => listing.Level));
        return
        [
            .. listings.SelectMany(listing => listing.Indexes).Select(info => info.Definition).Distinct()
                .Select(definition => new ClusterIndex(definition, [.. PartsOf(definition)])),
        ];

        IEnumerable<IndexPart> PartsOf(IndexDefinition definition)
        {
            // A prefix with a tag has keys in only one partition.
            int? owner = KeyOwnership.PartitionOf(KeyRange.Prefix(definition.PrefixBytes), stores.Count);
            return from i in Enumerable.Range(0, stores.Count)
                   let info = listings[i].Indexes.FirstOrDefault(each => each.Definition.Equals(definition))
                   where info is not null || (owner ?? i) == i
                   select new IndexPart(stores[i], whole is null ? null : i, info);
        }
    }
}
