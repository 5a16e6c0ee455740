using Replication.Api.Optimistic;
using Replication.Kv.History;
using Replication.Patterns.Coordination;

namespace Replication.Patterns.Collections;

/// <summary>The collections that a transaction has used. It runs on the handle that started it, and must still honor
/// their durability levels and sessions, also those of the store views on which they were built.</summary>
internal sealed class TransactionMembers
{
    private readonly Dictionary<CollectionView, byte[]> _keys = [];
    private readonly Dictionary<CollectionView, IKeyValueStore> _handles = [];

    public IEnumerable<StoreSession> Sessions =>
        _handles.Values.SelectMany(handle => handle.Traits.Sessions).Select(find => find()).OfType<StoreSession>()
            .Distinct();

    /// <summary>Gets the locks of all collections, also of those that were only read.</summary>
    public LockGuards Locks => _keys.Keys.Aggregate(LockGuards.None, (all, view) => all.And(view.Locks));

    public void Add(CollectionView collection, byte[] key) => _keys.TryAdd(collection, key);

    /// <summary>Explains the store's refusal of a merged key; null if it is unknown which collection has one.</summary>
    public KeyValueStoreException? NotMergeable() =>
        _keys.Keys.DistinctBy(view => view.Keys.Prefix).ToArray() is [var only] ? only.NotMergeable() : null;

    /// <summary>Finds the collections' own handles, and checks that they lead to the transaction's store.</summary>
    public async Task OpenAsync(IKeyValueStore partition, StorePosition position, CancellationToken token)
    {
        foreach ((CollectionView collection, byte[] key) in _keys)
        {
            IKeyValueStore own = (await collection.Keys.OpenAsync(token).ConfigureAwait(false)).PartitionFor(key);
            _handles[collection] = collection.Apply(own);
            if (RootOf(own) == RootOf(partition))
            {
                continue;
            }

            if (own.Traits.Decorators.Except(partition.Traits.Decorators).FirstOrDefault() is { } skipped)
            {
                throw new ArgumentException(
                    $"Collection '{collection.Keys.Prefix}' has the decorator {skipped.GetType().Name}, which the "
                    + "transaction would bypass. Nothing was written. Start the transaction on that collection, and "
                    + "build all its decorated collections on the same handle.");
            }

            // Two clusters can have stores of the same name. A run that only writes messages has read neither.
            position = position != default ? position : (await partition
                .GetAsync(key, ReadConsistency.ConsistentPrefix, token).ConfigureAwait(false)).Position;
            KeyValueReadResult read =
                await RootOf(own).GetAsync(key, ReadConsistency.ConsistentPrefix, token).ConfigureAwait(false);
            if (read.Position.HistoryId != 0
                && HistoryIds.LineageOf(read.Position.HistoryId) != HistoryIds.LineageOf(position.HistoryId))
            {
                throw new ArgumentException(
                    $"Collection '{collection.Keys.Prefix}' is in another cluster's store '{own.Name}' than the "
                    + "transaction. A transaction cannot span clusters.");
            }
        }
    }

    /// <summary>Gets the handle that commits the writes of some collections.</summary>
    public IKeyValueStore Configure(IKeyValueStore partition, IEnumerable<CollectionView> writers)
    {
        WriteDurability[] levels = LevelsOf(partition, writers);
        if (levels.Length > 1)
        {
            throw new ArgumentException(
                $"The transaction's collections need the durability levels '{levels[0]}' and '{levels[1]}', but a "
                + "commit has one. Give them the same level, in their options or with WithDurability.");
        }

        return Sessions.Aggregate(
            levels is [var level] ? partition.WithDurability(level) : partition, KeyValueViewExtensions.WithSession);
    }

    /// <summary>Waits until the state that a run without writes has read is as durable as each collection asks.
    /// </summary>
    /// <returns>The level reached; of several, the first.</returns>
    public async Task<WriteDurability> ConfirmAsync(IKeyValueStore partition, ItemRead read, CancellationToken token)
    {
        WriteDurability? first = null;
        foreach (WriteDurability level in LevelsOf(partition, _handles.Keys))
        {
            WriteDurability reached = await DurabilityBarrier
                .WaitAsync(partition, level, read.Key, read.Position, token).ConfigureAwait(false);
            first ??= reached;
        }

        return first ?? WriteDurability.Quorum;
    }

    // Lists the levels above Quorum.
    private WriteDurability[] LevelsOf(IKeyValueStore partition, IEnumerable<CollectionView> collections) =>
    [
        .. collections.Select(collection => _handles[collection]).Prepend(partition).Select(at => at.Traits.Durability)
            .Where(level => level != WriteDurability.Quorum).DistinctBy(level => level.ToString()),
    ];

    private static IKeyValueStore RootOf(IKeyValueStore handle) => handle.Traits.Root ?? handle;
}
