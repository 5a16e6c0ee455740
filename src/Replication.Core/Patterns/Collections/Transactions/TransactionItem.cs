namespace Replication.Patterns.Collections;

/// <summary>One write of a transaction's function.</summary>
/// <param name="View">The collection as the function named it.</param>
/// <param name="MustExist">Whether the item must be present or absent; null for either.</param>
/// <param name="ValueOf">Gives the JSON that replaces a version; null for a delete.</param>
internal sealed record TransactionWrite(CollectionView View, bool? MustExist, Func<KeyValueItem?, byte[]>? ValueOf);

/// <summary>An item after a transaction's writes: its version, the operation that stores it, and the first expectation
/// that did not hold.</summary>
internal readonly record struct ItemState(KeyValueItem? Item, TxnOperation? Operation, JsonWriteStatus Status);

/// <summary>The writes of one transaction to one item. They are applied once the stored version is known. Not
/// thread-safe.</summary>
internal sealed class TransactionItem(string name, byte[] key)
{
    private readonly List<TransactionWrite> _writes = [];
    private int _applied;
    private ItemState? _state;

    /// <summary>Gets the key as text.</summary>
    public string Name => name;

    public byte[] Key => key;

    public bool IsWritten => _writes.Count > 0;

    public IEnumerable<CollectionView> Writers => _writes.Select(write => write.View);

    public void Add(TransactionWrite write) => _writes.Add(write);

    /// <summary>Applies the writes so far. The stored version must be the same in every call.</summary>
    public ItemState Apply(KeyValueItem? stored)
    {
        ItemState state = _state ?? new(stored, null, JsonWriteStatus.Succeeded);
        for (; _applied < _writes.Count && state.Status == JsonWriteStatus.Succeeded; _applied++)
        {
            _state = state = Apply(state, _writes[_applied]);
        }

        return state;
    }

    private ItemState Apply(ItemState state, TransactionWrite write)
    {
        if (write.MustExist is bool mustExist && mustExist != state.Item.HasValue)
        {
            return state with { Status = mustExist ? JsonWriteStatus.NotFound : JsonWriteStatus.AlreadyExists };
        }

        if (write.ValueOf?.Invoke(state.Item) is not { } value)
        {
            return state with { Item = null, Operation = TxnOperation.Delete(key) };
        }

        DateTimeOffset? upsertedAt = write.MustExist is null ? write.View.Time.GetUtcNow() : null;
        ItemPut put = write.View.PutOf(key, value, state.Item, upsertedAt);
        KeyValueItem item = new()
        {
            Key = key,
            Value = value,
            LeaseId = put.Operation.LeaseId,
            LeaseTerm = -put.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0,
        };
        return state with { Item = item, Operation = put.Operation };
    }
}
