namespace Replication;

/// <summary>Writes that return a rejected or indeterminate outcome, which the caller must check. Their counterparts in
/// <see cref="KeyValueExtensions"/> throw instead.</summary>
public static class KeyValueTryExtensions
{
    /// <summary>Sets a key.</summary>
    public static ValueTask<KeyValueWriteResult> TryPutAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        WriteAsync(store, KeyValueWrite.Put(key, value), new() { Request = request }, cancellationToken);

    /// <summary>Removes a key. The write commits even if the key is absent.</summary>
    public static ValueTask<KeyValueWriteResult> TryDeleteAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        KeyValueOperation delete = new(KeyValueOperationKind.Delete, key);
        return WriteAsync(store, new(delete), new() { Request = request }, cancellationToken);
    }

    /// <summary>Sets a key if it holds <paramref name="expected"/>. Null or default memory means that the key must be
    /// absent, and an empty array means an empty value.</summary>
    public static ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default)
    {
        KeyValueBatch batch = new KeyValueBatch(2).RequireValue(key, expected).Put(key, value);
        return WriteAsync(store, new(batch) { IsBatch = false }, new() { Request = request }, cancellationToken);
    }

    /// <summary>Adds bytes to the end of a value. An absent key counts as empty. If the value would exceed its limit,
    /// the outcome is ConditionFailed with <see cref="KeyValueFailure.ValueTooLarge"/>.</summary>
    public static ValueTask<KeyValueWriteResult> TryAppendAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        KeyValueOperation append = new(KeyValueOperationKind.Append, key) { Value = suffix };
        return WriteAsync(store, new(append), new() { Request = request }, cancellationToken);
    }

    /// <summary>Executes a batch atomically. Only a batch is sure to fill <see cref="KeyValueWriteResult.Operations"/>.
    /// </summary>
    public static ValueTask<KeyValueWriteResult> TryWriteAsync(
        this IKeyValueStore store, KeyValueBatch batch, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        WriteAsync(store, new(batch), new() { Request = request }, cancellationToken);

    /// <summary>Executes a batch atomically, with a durability level or a session token.</summary>
    /// <exception cref="KeyValueStoreException">The session token cannot be honored.</exception>
    public static ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        this IKeyValueStore store, KeyValueBatch batch, CommitOptions options,
        CancellationToken cancellationToken = default) => WriteAsync(store, new(batch), options, cancellationToken);

    private static ValueTask<KeyValueWriteResult> WriteAsync(
        IKeyValueStore store, in KeyValueWrite write, in CommitOptions options, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.TryWriteAsync(write, options, token);
    }
}
