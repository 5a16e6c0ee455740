using Replication.Kv;
using Replication.Primitives;

namespace Replication.Patterns.Collections;

/// <summary>The one state that a run of a transaction reads. Its first item chooses the partition, and its first read,
/// which is linearizable, the revision. Thread-safe.</summary>
/// <param name="store">The store.</param>
/// <param name="configure">Gives a partition the durability and session of the caller.</param>
/// <param name="token">Cancels the reads.</param>
internal sealed class TransactionSnapshot(
    PartitionedStore store, Func<IKeyValueStore, IKeyValueStore> configure, CancellationToken token)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Task<ItemRead>> _reads = [];
    private (string Name, int Partition)? _firstItem;
    private Task<ItemRead>? _firstRead;
    private volatile bool _isLost;

    /// <summary>Gets the partition; null until an item has chosen it.</summary>
    public IKeyValueStore? Partition { get; private set; }

    /// <summary>Gets whether a read found that the history no longer has this state.</summary>
    public bool IsLost => _isLost;

    public bool IsOf(string storeName) => PartitionName.StoreOf(storeName) == PartitionName.StoreOf(store.Name);

    /// <summary>Checks that an item can be part of the transaction.</summary>
    public void Require(string storeName, string name, byte[] key)
    {
        if (!IsOf(storeName))
        {
            throw new ArgumentException(
                $"Item '{name}' is in store '{storeName}', but the transaction is in '{store.Name}'. A transaction "
                + "cannot span stores. Keep its collections in one, or connect them by an event.");
        }

        int partition = store.PartitionOf(key);
        lock (_gate)
        {
            _firstItem ??= (name, partition);
            if (_firstItem is var (first, chosen) && chosen != partition)
            {
                throw new ArgumentException(
                    $"'{first}' and '{name}' are in different partitions of store '{store.Name}', so one transaction "
                    + "cannot have both. Give their ids the same {tag}, as in '{ada}/cart' and '{ada}/order-7'.");
            }

            Partition ??= configure(store.Partitions[partition]);
        }
    }

    /// <summary>Reads a key that has passed <see cref="Require"/>, once.</summary>
    public Task<ItemRead> ReadAsync(string name, byte[] key)
    {
        lock (_gate)
        {
            return _reads.TryGetValue(name, out Task<ItemRead>? read) ? read : _reads[name] = _firstRead is null
                ? _firstRead = ItemRead.ReadAsync(Partition!, key, ReadConsistency.Linearizable, token)
                : ReadAfterAsync(_firstRead, key);
        }
    }

    /// <summary>Waits for all reads. It fails if one did, even if the function has caught that.</summary>
    public Task<ItemRead[]> CompleteAsync()
    {
        lock (_gate)
        {
            return Task.WhenAll(_reads.Values);
        }
    }

    private async Task<ItemRead> ReadAfterAsync(Task<ItemRead> firstRead, byte[] key)
    {
        ItemRead first = await firstRead.ConfigureAwait(false);
        if (first.Position.Revision == 0)
        {
            throw StoreErrors.Of(store.Name, StoreError.RevisionsUnavailable, 0, "the transaction");
        }

        try
        {
            ItemRead read = await ItemRead.ReadAsync(Partition!, key, first.Snapshot, token).ConfigureAwait(false);
            return first with { Key = key, Item = read.Item };
        }
        catch (KeyValueStoreException error) when (ItemRead.IsStateGone(error))
        {
            _isLost = true;
            throw;
        }
    }
}
