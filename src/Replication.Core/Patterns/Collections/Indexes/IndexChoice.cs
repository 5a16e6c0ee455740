using System.Collections.Concurrent;
using Replication.Patterns.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Chooses between a declared index and the one of release 0.5 that it replaces. Thread-safe.</summary>
/// <remarks>The partitions of one lookup use the same definition, because each orders the items in its own way. A
/// lookup lists the indexes first until the declared one has been ready everywhere.</remarks>
internal sealed class IndexChoice
{
    private readonly ConcurrentDictionary<DeclaredIndex, bool> _ready = new();

    /// <summary>Gets the definition for a query; null if a partition has neither.</summary>
    public async ValueTask<IndexDefinition?> ChooseAsync(
        DeclaredIndex index, IndexQuery query, Func<IKeyValueStore[]> partitions, CancellationToken token)
    {
        if (_ready.ContainsKey(index))
        {
            return index.Definition;
        }

        IndexListing[] listings = await PartitionCalls
            .EachAsync(partitions(), (each, stop) => IndexWaits.ListAsync(each, default, stop), token)
            .ConfigureAwait(false);
        if (All(index.Definition, info => info is { IsEnforced: true, State: not IndexState.Building }))
        {
            _ready[index] = true;
            return index.Definition;
        }

        IndexDefinition? former =
            index.Former is { } old && !index.IsAlphabetical(query with { Index = old }) ? old : null;
        return !query.ProblemsOnly && All(former, info => info.IsEnforced) ? former
            : All(index.Definition, _ => true) ? index.Definition
            : All(former, _ => true) ? former
            : null;

        bool All(IndexDefinition? definition, Predicate<IndexInfo> holds) =>
            Array.TrueForAll(listings, listing => listing.Find(definition) is { } info && holds(info));
    }

    /// <summary>Makes the next lookup choose again, because a failover or a restore may have taken the index.</summary>
    public void Forget(DeclaredIndex index) => _ready.TryRemove(index, out _);
}
