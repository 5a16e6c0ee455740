using Replication.Kv;
using Replication.Sessions;

namespace Replication;

/// <summary>A replicated key-value store, embedded or remote. Thread-safe.</summary>
/// <remarks>A <c>Try…Async</c> method returns a rejected or indeterminate write as a result, which the caller must
/// check. Its counterpart in <see cref="KeyValueExtensions"/>, such as <c>PutAsync</c>, throws instead. Written keys
/// and values are copied before a call returns. One that exceeds its limit causes an <see cref="ArgumentException"/>.
/// Cancelling a write does not undo it.</remarks>
public interface IKeyValueStore : IKeyValueHistory
{
    /// <summary>Gets the name of the store.</summary>
    string Name { get; }

    /// <summary>Sets a key.</summary>
    ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default);

    /// <summary>Removes a key. The write commits even if the key is absent.</summary>
    ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default);

    /// <summary>Sets a key if it holds <paramref name="expected"/>. Null or default memory means that the key must be
    /// absent, and an empty array means an empty value.</summary>
    ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default);

    /// <summary>Adds bytes to the end of a value. An absent key counts as empty.</summary>
    ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default);

    /// <summary>Executes a batch atomically. Only this method is sure to fill
    /// <see cref="KeyValueWriteResult.Operations"/>.</summary>
    ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default);

    /// <summary>Executes a batch atomically, with a durability level or a session token.</summary>
    /// <exception cref="KeyValueStoreException">The session token cannot be honored.</exception>
    ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default);

    /// <summary>Executes a transaction.</summary>
    /// <exception cref="KeyValueStoreException">The store refused it, and nothing changed.</exception>
    ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default);

    /// <summary>Submits a transaction and returns once the leader has appended it in memory. It is neither durable
    /// nor visible yet, and the results of its reads are discarded.</summary>
    /// <exception cref="WriteFailedException">It was rejected, or the leader's response was lost.</exception>
    ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken = default);

    /// <summary>Gets what the serving node knows about a tentative write.</summary>
    ValueTask<TentativeOutcome> GetOutcomeAsync(TentativeWrite write, CancellationToken cancellationToken = default);

    /// <summary>Discards the history before a revision, even if it is held. Reads at that revision and watches from
    /// it still work.</summary>
    /// <exception cref="KeyValueStoreException">The revision is no longer retained, or is in the future.</exception>
    /// <exception cref="WriteFailedException">The compaction may not be committed.</exception>
    ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default);

    /// <summary>Creates a lease with a time to live from 1 s to 365 days.</summary>
    /// <exception cref="KeyValueStoreException">The store has too many leases.</exception>
    /// <exception cref="WriteFailedException">No lease is known to exist. An unused one expires by itself.</exception>
    ValueTask<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken = default);

    /// <summary>Restarts a lease's time to live. Returns null if the lease no longer exists.</summary>
    /// <exception cref="WriteFailedException">It may not be renewed. Retrying is harmless.</exception>
    ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken = default);

    /// <summary>Ends a lease and deletes its keys in one revision. Returns whether it existed.</summary>
    /// <exception cref="WriteFailedException">It may not be revoked. Retrying is harmless.</exception>
    ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default);

    /// <summary>Reads a lease linearizably. Returns null if it does not exist.</summary>
    ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken = default);

    /// <summary>Reads up to 1,000 leases linearizably, in id order. Each key with its own expiry has one.</summary>
    /// <param name="afterId">The last id of the previous page. The listing ends with an empty page.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(
        long afterId = 0, CancellationToken cancellationToken = default);

    /// <summary>Adds an index, unless the store has it. The store builds it in the background, and keeps it right
    /// whoever writes.</summary>
    /// <returns>Its state. An index on few keys is complete at once.</returns>
    /// <exception cref="ArgumentException">The prefix has keys of the library, or the index is unique and its prefix
    /// spans partitions.</exception>
    /// <exception cref="KeyValueStoreException">The store has 32 indexes, it or a linked cluster has not finished the
    /// upgrade that the index's version needs, or the index is unique and an active-active link merges its keys.
    /// </exception>
    /// <exception cref="WriteFailedException">It may not exist. Retrying is harmless.</exception>
    ValueTask<IndexInfo> CreateIndexAsync(IndexDefinition index, CancellationToken cancellationToken = default);

    /// <summary>Removes an index, and keeps its items. Returns whether it existed.</summary>
    /// <exception cref="WriteFailedException">It may still exist. Retrying is harmless.</exception>
    ValueTask<bool> DropIndexAsync(IndexDefinition index, CancellationToken cancellationToken = default);

    /// <summary>Lists the indexes. A snapshot level gets the current ones.</summary>
    ValueTask<IndexListing> ListIndexesAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Reads one page of items in the order of an index, from one state.</summary>
    /// <exception cref="ArgumentException">A value does not fit its member.</exception>
    /// <exception cref="KeyValueStoreException">The index does not exist, is still building, or is invalid.</exception>
    ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Opens a session. A write that is retried with one of its request ids is executed once.</summary>
    /// <param name="timeout">The idle time after which it expires, 1 s to 365 days; null for the default.</param>
    /// <param name="cancellationToken">Ends the wait. An unused session expires by itself.</param>
    /// <exception cref="Errors.ReplicationException">No session could be opened now.</exception>
    ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default);

    /// <summary>Closes a session. Later writes with its request ids are rejected.</summary>
    /// <returns>Whether this call is known to have closed it.</returns>
    ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default);
}
