using Replication.Kv;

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

        IndexDefinition[] unique = [.. all.Select(index => index.Definition).Where(index => index.IsUnique)];
        (All, Guard) = (all, unique is [] ? null : new(unique, Waits));
    }

    public IReadOnlyList<DeclaredIndex> All { get; }

    public IndexWaits Waits { get; } = new();

    /// <summary>Gets what holds puts back; null if no index is unique.</summary>
    public UniqueGuard? Guard { get; }
}
