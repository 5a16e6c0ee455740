using Replication.Api.Optimistic;
using Replication.Primitives;

namespace Replication.Patterns.Collections;

/// <summary>The one state that a run of a transaction reads. Its first item chooses the partition. Thread-safe.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="configure">Gives a partition the durability and session of the caller.</param>
/// <param name="call">Decides how fresh the state is.</param>
internal sealed class TransactionSnapshot(
    PartitionedStore store, Func<IKeyValueStore, IKeyValueStore> configure, OptimisticCall call)
{
    private readonly Lock _gate = new();
    private (string Name, int Partition)? _firstItem;
    private volatile ReadSet? _reads;

    public string StoreName => store.Name;

    /// <summary>Gets the partition; null until an item has chosen it.</summary>
    public IKeyValueStore? Partition => _reads?.Partition;

    /// <summary>Gets the name of the partition, or of a random one if no item has chosen it.</summary>
    public string AnyPartition => (Partition ?? store.Partitions[Random.Shared.Next(store.Partitions.Count)]).Name;

    /// <summary>Gets whether a read found that the history no longer has this state.</summary>
    public bool IsLost => _reads?.IsLost == true;

    public bool IsOf(string storeName) => PartitionName.StoreOf(storeName) == PartitionName.StoreOf(store.Name);

    /// <summary>Checks that an item is in the transaction's store.</summary>
    public void RequireStore(string storeName, string name)
    {
        if (!IsOf(storeName))
        {
            throw new ArgumentException(
                $"Item '{name}' is in store '{storeName}', but the transaction is in '{store.Name}'. A transaction "
                + "cannot span stores. Keep its collections in one, or connect them by an event.");
        }
    }

    /// <summary>Checks that an item can be part of the transaction.</summary>
    public void Require(string storeName, string name, byte[] key)
    {
        RequireStore(storeName, name);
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

            _reads ??= call.Open(configure(store.Partitions[partition]));
        }
    }

    /// <summary>Reads a key that has passed <see cref="Require"/>, once.</summary>
    public Task<ItemRead> ReadAsync(string name, byte[] key) => _reads!.ReadAsync(name, key);

    /// <inheritdoc cref="ReadSet.CompleteAsync"/>
    public Task<ItemRead[]> CompleteAsync() => _reads?.CompleteAsync() ?? Task.FromResult<ItemRead[]>([]);
}
