using System.Buffers.Text;
using System.Globalization;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Collections;

/// <summary>One write of a transaction's function.</summary>
/// <param name="View">The collection as the function named it; null for an increment.</param>
/// <param name="MustExist">Whether the item must be present or absent; null for either.</param>
/// <param name="ValueOf">Gives the JSON that replaces a version; null for a delete.</param>
internal sealed record TransactionWrite(CollectionView? View, bool? MustExist, Func<KeyValueItem?, byte[]>? ValueOf)
{
    /// <summary>Gets the increment that it is instead.</summary>
    public TxnOperation? Increment { get; init; }

    /// <summary>Gets what it does to a message, if its key is one of a queue.</summary>
    public QueueWrite? Queued { get; init; }
}

/// <summary>An item after a transaction's writes: its version, the operation that stores it, and the first expectation
/// that did not hold.</summary>
internal readonly record struct ItemState(KeyValueItem? Item, TxnOperation? Operation, JsonWriteStatus Status)
{
    public static ItemState Of(KeyValueItem? stored) => new(stored, null, JsonWriteStatus.Succeeded);
}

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

    public IEnumerable<CollectionView> Writers => _writes.Select(write => write.View).OfType<CollectionView>();

    /// <summary>Gets the sum of the writes if all are increments, which need no read; otherwise null.</summary>
    public TxnOperation? Increment => _writes is [{ Increment: { } first }, ..] && !Writers.Any()
        ? TxnOperation.Increment(
            key, Fit(_writes.Aggregate(Int128.Zero, (sum, next) => sum + next.Increment!.Delta)), first.Ttl)
        : null;

    /// <summary>Gets the writes to a message, in order; none if the key is not one of a queue.</summary>
    public QueueWrite[] Queued => _writes is [.., { Queued: not null }]
        ? [.. _writes.Select(write => write.Queued).OfType<QueueWrite>()]
        : [];

    /// <summary>Gets whether its commit needs the stored version.</summary>
    public bool NeedsRead => Increment is null && _writes is not [{ Queued.IsBlind: true }];

    public static KeyValueStoreException NotAnInteger(string key) => new(
        StoreError.NotAnInteger,
        $"The value of key '{key}', or the sum, is not a 64-bit integer. Nothing was written. Give each counter a key "
        + "of its own.");

    public void Add(TransactionWrite write) => _writes.Add(write);

    /// <summary>Appends the writes of another transaction, and their result if it has applied them after these.
    /// </summary>
    public void Adopt(TransactionItem next)
    {
        (_state, _applied) = next._state is null ? (_state, _applied) : (next._state, _writes.Count + next._applied);
        _writes.AddRange(next._writes);
    }

    /// <summary>Applies the writes so far. The stored version must be the same in every call.</summary>
    public ItemState Apply(KeyValueItem? stored) => Apply(ItemState.Of(stored));

    /// <inheritdoc cref="Apply(KeyValueItem?)"/>
    public ItemState Apply(ItemState stored)
    {
        ItemState state = _state ?? stored;
        for (; _applied < _writes.Count && state.Status == JsonWriteStatus.Succeeded; _applied++)
        {
            _state = state = Apply(state, _writes[_applied]);
        }

        return state;
    }

    private ItemState Apply(ItemState state, TransactionWrite write)
    {
        if (write is not { View: { } view })
        {
            return Apply(state, write.Increment!);
        }

        if (write.MustExist is bool mustExist && mustExist != state.Item.HasValue)
        {
            return state with { Status = mustExist ? JsonWriteStatus.NotFound : JsonWriteStatus.AlreadyExists };
        }

        if (write.ValueOf?.Invoke(state.Item) is not { } value)
        {
            return state with { Item = null, Operation = TxnOperation.Delete(key) };
        }

        DateTimeOffset? upsertedAt = write.MustExist is null ? view.Time.GetUtcNow() : null;
        ItemPut put = view.PutOf(key, value, state.Item, upsertedAt);
        KeyValueItem item = new()
        {
            Key = key,
            Value = value,
            LeaseId = put.Operation.LeaseId,
            LeaseTerm = -put.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0,
        };
        return state with { Item = item, Operation = put.Operation };
    }

    // As in the store, the key keeps its lease.
    private ItemState Apply(ItemState state, TxnOperation increment)
    {
        long number = 0;
        bool isNumber = state.Item is not { Value: var text }
            || (Utf8Parser.TryParse(text.Span, out number, out int length) && length == text.Length);
        long sum = Fit(isNumber ? (Int128)number + increment.Delta : null);
        byte[] value = ValueFormats.Encode(sum.ToString(CultureInfo.InvariantCulture));
        TxnOperation put = state switch
        {
            { Item: null } => TxnOperation.Put(key, value, increment.Ttl),
            { Operation.ExpiresAt: { } deadline } => TxnOperation.PutUntil(key, value, deadline),
            _ => TxnOperation.Put(key, value, state.Operation?.Ttl, state.Item.Value.LeaseId),
        };
        return state with { Item = (state.Item ?? new() { Key = key }) with { Value = value }, Operation = put };
    }

    private long Fit(Int128? sum) =>
        sum >= long.MinValue && sum <= long.MaxValue ? (long)sum.Value : throw NotAnInteger(name);
}
