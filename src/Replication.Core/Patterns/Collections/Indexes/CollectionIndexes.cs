namespace Replication.Patterns.Collections;

/// <summary>The indexes that a collection declares, with what all its views know about them. Thread-safe.</summary>
internal sealed class CollectionIndexes
{
    /// <exception cref="ArgumentException">They cannot work together, or in the store.</exception>
    public CollectionIndexes(CollectionKeys keys, IReadOnlyList<DeclaredIndex> all)
    {
        if (all.CountBy(index => index.Definition.Name).FirstOrDefault(name => name.Value > 1).Key is { } repeated)
        {
            throw new ArgumentException(
                $"Collection '{keys.Prefix}' declares index '{repeated}' twice. Give each index its own name.");
        }

        if (all.Count > IndexDefinition.MaxPerStore)
        {
            throw new ArgumentException(
                $"Collection '{keys.Prefix}' declares {all.Count} indexes, but a store has at most "
                + $"{IndexDefinition.MaxPerStore}.");
        }

        foreach (DeclaredIndex index in all)
        {
            index.CheckLayout(keys.StoreName, keys.KnownPartitions ?? 1);
        }

        DeclaredIndex[] unique = [.. all.Where(index => index.Definition.IsUnique)];
        (All, Guard) = (all, unique is [] ? null : new(unique, Waits));
    }

    public IReadOnlyList<DeclaredIndex> All { get; }

    public IndexWaits Waits { get; } = new();

    public IndexChoice Choice { get; } = new();

    /// <summary>Gets what holds puts back; null if no index is unique.</summary>
    public UniqueGuard? Guard { get; }

    /// <summary>Explains a unique violation of an index that the collections declare only as non-unique, so that their
    /// code does not expect one. Returns null for any other.</summary>
    public static KeyValueStoreException? ExplainUnexpected(
        IEnumerable<CollectionView> collections, KeyValueStoreException violation)
    {
        IndexDefinition[] named =
        [
            .. collections.SelectMany(view => view.Indexes?.All ?? []).Select(index => index.Definition)
                .Where(index => index.Name == violation.IndexName),
        ];
        return named is [] || Array.Exists(named, index => index.IsUnique) ? null : new(
            StoreError.UniqueViolation,
            $"Index {named[0]} is not unique, but the store still has an earlier unique index of that name, which "
            + "refused this duplicate. Nothing was changed. Once no instance declares that one, find its id with "
            + $"'replication index list', and run 'replication index drop {named[0].Name} --id ID --store STORE'.")
        { IndexName = violation.IndexName };
    }
}
