using System.Runtime.CompilerServices;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>Writes that throw if they fail, and string keys, encoded as UTF-8.</summary>
public static class KeyValueExtensions
{
    // The priority keeps a target-typed key, such as new(...) or default, from being ambiguous with a string.

    /// <summary>Sets a key.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    [OverloadResolutionPriority(1)]
    public static ValueTask<KeyValueWriteResult> PutAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        store.TryPutAsync(key, value, request, cancellationToken).OrThrow();

    /// <summary>Removes a key. The write commits even if the key is absent.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    [OverloadResolutionPriority(1)]
    public static ValueTask<KeyValueWriteResult> DeleteAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        store.TryDeleteAsync(key, request, cancellationToken).OrThrow();

    /// <summary>Sets a key if it holds <paramref name="expected"/>, and otherwise returns ConditionFailed. Null or
    /// default memory means that the key must be absent, and an empty array means an empty value.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static ValueTask<KeyValueWriteResult> CompareAndSetAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default) =>
        store.TryCompareAndSetAsync(key, expected, value, request, cancellationToken)
            .OrThrowUnlessConditionFailed();

    /// <summary>Adds bytes to the end of a value. An absent key counts as empty.</summary>
    /// <exception cref="WriteFailedException">The write was rejected or exceeded a size limit, or its outcome is
    /// unknown.</exception>
    public static ValueTask<KeyValueWriteResult> AppendAsync(
        this IKeyValueStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        store.TryAppendAsync(key, suffix, request, cancellationToken).OrThrow();

    /// <summary>Executes a batch atomically, or returns ConditionFailed. Only this method is sure to fill <see
    /// cref="KeyValueWriteResult.Operations"/>.</summary>
    /// <exception cref="WriteFailedException">The write was rejected or exceeded a size limit, or its outcome is
    /// unknown.</exception>
    public static ValueTask<KeyValueWriteResult> WriteAsync(
        this IKeyValueStore store, KeyValueBatch batch, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        store.TryWriteAsync(batch, request, cancellationToken).OrThrowUnlessConditionFailed();

    /// <summary>Executes a batch atomically with a durability level or a session token, or returns
    /// ConditionFailed.</summary>
    /// <exception cref="WriteFailedException">The write was rejected or exceeded a size limit, or its outcome is
    /// unknown.</exception>
    /// <exception cref="KeyValueStoreException">The session token cannot be honored.</exception>
    public static ValueTask<KeyValueWriteResult> CommitBatchAsync(
        this IKeyValueStore store, KeyValueBatch batch, CommitOptions options,
        CancellationToken cancellationToken = default) =>
        store.TryCommitBatchAsync(batch, options, cancellationToken).OrThrowUnlessConditionFailed();

    /// <summary>Executes a transaction. <see cref="TransactionResult.Succeeded"/> says which branch ran.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    /// <exception cref="KeyValueStoreException">The store refused it, and nothing changed.</exception>
    public static ValueTask<TransactionResult> CommitAsync(
        this IKeyValueStore store, KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.TryCommitAsync(transaction, options, cancellationToken).OrThrow();
    }

    /// <summary>Sets a key, and returns the revision and session token of the write.</summary>
    /// <param name="store">The store.</param>
    /// <param name="key">The key. It loses any earlier lease or time to live.</param>
    /// <param name="value">A string or bytes.</param>
    /// <param name="ttl">Deletes the key after this time, from 1 s to 365 days.</param>
    /// <param name="leaseId">Attaches the key to an existing lease instead.</param>
    /// <param name="durability">Where the write must be flushed before it is acknowledged.</param>
    /// <param name="cancellationToken">Ends the wait, but does not undo the write.</param>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static async Task<TransactionResult> PutAsync(
        this IKeyValueStore store, string key, StoreBytes value, TimeSpan? ttl = null, long leaseId = 0,
        WriteDurability durability = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        CommitOptions options = new() { Durability = durability };
        if (ttl is not null || leaseId != 0)
        {
            return await store.RunAsync(TxnOperation.Put(Encode(key), value, ttl, leaseId), options, cancellationToken)
                .ConfigureAwait(false);
        }

        // Unlike a transaction, a batch also works on a store without revisions.
        KeyValueWriteResult result = await store
            .TryCommitBatchAsync(new KeyValueBatch(1).Put(Encode(key), value.Memory), options, cancellationToken)
            .ConfigureAwait(false);
        return new TransactionResult
        {
            Outcome = result.EnsureCommitted().Outcome,
            Succeeded = true,
            Results = [new()],
            Position = result.Position,
            Durability = result.Durability,
            DataCopies = result.DataCopies,
            Node = result.Node,
            Leader = result.Leader,
        };
    }

    /// <summary>Sets a key to a binary value.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static async Task PutBytesAsync(
        this IKeyValueStore store, string key, ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        await store.PutAsync(Encode(key), value, default, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Sets a key to a UTF-8 string.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task PutStringAsync(
        this IKeyValueStore store, string key, string value, CancellationToken cancellationToken = default) =>
        store.PutBytesAsync(key, Encode(value), cancellationToken);

    /// <summary>Sets a key to a binary value with a time to live, from 1 s to 365 days.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task PutBytesAsync(
        this IKeyValueStore store, string key, ReadOnlyMemory<byte> value, TimeSpan ttl,
        CancellationToken cancellationToken = default) =>
        store.PutAsync(key, value, ttl, cancellationToken: cancellationToken);

    /// <summary>Sets a key to a UTF-8 string with a time to live, from 1 s to 365 days.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task PutStringAsync(
        this IKeyValueStore store, string key, string value, TimeSpan ttl,
        CancellationToken cancellationToken = default) =>
        store.PutAsync(key, Encode(value), ttl, cancellationToken: cancellationToken);

    /// <summary>Removes a key, and returns whether it existed.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static async Task<bool> DeleteAsync(
        this IKeyValueStore store, string key, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        KeyValueWriteResult result = await store
            .TryWriteAsync(new KeyValueBatch().Delete(Encode(key)), default, cancellationToken).ConfigureAwait(false);
        return result.EnsureCommitted().Operations[0].Found;
    }

    /// <summary>Reads a key with its revisions, the level served and a session token.</summary>
    public static ValueTask<KeyValueReadResult> GetAsync(
        this IKeyValueReader reader, string key, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(reader);
        return reader.GetAsync(Encode(key), consistency, cancellationToken);
    }

    /// <summary>Reads a binary value at the default level. Returns null if the key is absent.</summary>
    public static Task<byte[]?> GetBytesAsync(
        this IKeyValueReader reader, string key, CancellationToken cancellationToken = default) =>
        reader.GetBytesAsync(key, consistency: default, cancellationToken);

    /// <summary>Reads a binary value at a consistency level. Returns null if the key is absent.</summary>
    public static Task<byte[]?> GetBytesAsync(
        this IKeyValueReader reader, string key, ReadConsistency consistency,
        CancellationToken cancellationToken = default) =>
        reader.GetDecodedAsync(key, static value => value.ToArray(), consistency, cancellationToken);

    /// <summary>Reads a UTF-8 string at the default level. Returns null if the key is absent.</summary>
    /// <exception cref="System.Text.DecoderFallbackException">The value is not valid UTF-8.</exception>
    public static Task<string?> GetStringAsync(
        this IKeyValueReader reader, string key, CancellationToken cancellationToken = default) =>
        reader.GetStringAsync(key, consistency: default, cancellationToken);

    /// <summary>Reads a UTF-8 string at a consistency level. Returns null if the key is absent.</summary>
    /// <exception cref="System.Text.DecoderFallbackException">The value is not valid UTF-8.</exception>
    public static Task<string?> GetStringAsync(
        this IKeyValueReader reader, string key, ReadConsistency consistency,
        CancellationToken cancellationToken = default) =>
        reader.GetDecodedAsync(key, Decode, consistency, cancellationToken);

    /// <summary>Decodes the key as UTF-8.</summary>
    public static string KeyAsString(this KeyValueItem item) => Decode(item.Key);

    /// <summary>Decodes the value as UTF-8.</summary>
    public static string ValueAsString(this KeyValueItem item) => Decode(item.Value);

    /// <summary>Decodes the value as UTF-8. Returns null if the key is absent.</summary>
    public static string? ValueAsString(this KeyValueReadResult result) => result.Found ? Decode(result.Value) : null;

    internal static async Task<T?> GetDecodedAsync<T>(
        this IKeyValueReader reader, string key, Func<ReadOnlyMemory<byte>, T> decode, ReadConsistency consistency,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(reader);
        KeyValueReadResult result =
            await reader.GetAsync(Encode(key), consistency, cancellationToken).ConfigureAwait(false);
        result.ThrowIfOmitted();
        return result.Found ? decode(result.Value) : default;
    }
}
