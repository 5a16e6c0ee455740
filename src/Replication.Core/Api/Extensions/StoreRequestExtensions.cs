namespace Replication;

/// <summary>The calls for a store's leases, sessions, indexes, history and tentative writes.</summary>
public static class StoreRequestExtensions
{
    /// <summary>Creates a lease with a time to live from 1 s to 365 days.</summary>
    /// <exception cref="KeyValueStoreException">The store has too many leases.</exception>
    /// <exception cref="WriteFailedException">No lease is known to exist. An unused one expires by itself.</exception>
    public static ValueTask<LeaseInfo> GrantLeaseAsync(
        this IKeyValueStore store, TimeSpan ttl, CancellationToken cancellationToken = default) =>
        ExecuteAsync(store, new StoreRequest.GrantLease(ttl), cancellationToken);

    /// <summary>Restarts a lease's time to live. Returns null if the lease no longer exists.</summary>
    /// <exception cref="WriteFailedException">It may not be renewed. Retrying is harmless.</exception>
    public static ValueTask<LeaseInfo?> KeepAliveAsync(
        this IKeyValueStore store, long leaseId, CancellationToken cancellationToken = default) =>
        ExecuteAsync(store, new StoreRequest.KeepAlive(leaseId), cancellationToken);

    /// <summary>Ends a lease and deletes its keys in one revision. Returns whether it existed.</summary>
    /// <exception cref="WriteFailedException">It may not be revoked. Retrying is harmless.</exception>
    public static ValueTask<bool> RevokeLeaseAsync(
        this IKeyValueStore store, long leaseId, CancellationToken cancellationToken = default) =>
        ExecuteAsync(store, new StoreRequest.RevokeLease(leaseId), cancellationToken);

    /// <summary>Reads a lease linearizably. Returns null if it does not exist.</summary>
    public static ValueTask<LeaseInfo?> GetLeaseAsync(
        this IKeyValueStore store, long leaseId, CancellationToken cancellationToken = default) =>
        ExecuteAsync(store, new StoreRequest.GetLease(leaseId), cancellationToken);

    /// <summary>Reads up to 1,000 leases linearizably, in id order. Each key with its own expiry has one.</summary>
    /// <param name="store">The store.</param>
    /// <param name="afterId">The last id of the previous page. The listing ends with an empty page.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    public static ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(
        this IKeyValueStore store, long afterId = 0, CancellationToken cancellationToken = default) =>
        ExecuteAsync(store, new StoreRequest.ListLeases(afterId), cancellationToken);

    /// <summary>Opens a session. A write that is retried with one of its request ids is executed once.</summary>
    /// <param name="store">The store.</param>
    /// <param name="timeout">The idle time after which it expires, 1 s to 365 days; null for the default.</param>
    /// <param name="cancellationToken">Ends the wait. An unused session expires by itself.</param>
    /// <exception cref="ReplicationException">The store has 10,000 sessions, or cannot be reached. Safe to
    /// retry.</exception>
    public static ValueTask<ClientSession> OpenSessionAsync(
        this IKeyValueStore store, TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        ExecuteAsync(store, new StoreRequest.OpenSession(timeout), cancellationToken);

    /// <summary>Closes a session. Later writes with its request ids are rejected.</summary>
    /// <returns>Whether this call is known to have closed it.</returns>
    public static ValueTask<bool> CloseSessionAsync(
        this IKeyValueStore store, ClientSession session, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(session);
        return ExecuteAsync(store, new StoreRequest.CloseSession(session), cancellationToken);
    }

    /// <summary>Adds an index, unless the store has it. The store builds it in the background, and updates it with
    /// every write.</summary>
    /// <returns>Its state. An index on few keys is complete at once.</returns>
    /// <exception cref="ArgumentException">The prefix has keys of the library, or the index is unique and its prefix
    /// spans partitions.</exception>
    /// <exception cref="KeyValueStoreException">The store has 32 indexes, it or a linked cluster has not finished the
    /// upgrade that the index's version needs, or the index is unique and an active-active link merges its keys.
    /// </exception>
    /// <exception cref="WriteFailedException">It may not exist. Retrying is harmless.</exception>
    public static ValueTask<IndexInfo> CreateIndexAsync(
        this IKeyValueStore store, IndexDefinition index, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(index);
        return ExecuteAsync(store, new StoreRequest.CreateIndex(index), cancellationToken);
    }

    /// <summary>Removes an index, and keeps its items. Returns whether it existed.</summary>
    /// <exception cref="WriteFailedException">It may still exist. Retrying is harmless.</exception>
    public static ValueTask<bool> DropIndexAsync(
        this IKeyValueStore store, IndexDefinition index, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(index);
        return ExecuteAsync(store, new StoreRequest.DropIndex(index), cancellationToken);
    }

    /// <summary>Discards the history before a revision, even if it is held. Reads at that revision and watches from
    /// it still work.</summary>
    /// <exception cref="KeyValueStoreException">The revision is no longer retained, or is in the future.</exception>
    /// <exception cref="WriteFailedException">The compaction may not be committed.</exception>
    public static async ValueTask CompactAsync(
        this IKeyValueStore store, long revision, CancellationToken cancellationToken = default) =>
        await ExecuteAsync(store, new StoreRequest.Compact(revision), cancellationToken).ConfigureAwait(false);

    /// <summary>Keeps a revision and the changes after it from automatic compaction, up to MaxHeldHistoryBytes.
    /// </summary>
    /// <param name="store">The store.</param>
    /// <param name="holdId">A random number that the caller picks. Using it again replaces the hold.</param>
    /// <param name="revision">The revision.</param>
    /// <param name="duration">How long, at most 30 days. Zero releases the hold.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="WriteFailedException">The hold may not be committed. Retrying is harmless.</exception>
    public static async ValueTask HoldHistoryAsync(
        this IKeyValueStore store, long holdId, long revision, TimeSpan duration,
        CancellationToken cancellationToken = default) =>
        await ExecuteAsync(store, new StoreRequest.HoldHistory(holdId, revision, duration), cancellationToken)
            .ConfigureAwait(false);

    /// <summary>Submits a transaction and returns once the leader has appended it in memory. It is neither durable
    /// nor visible yet, and the results of its reads are discarded.</summary>
    /// <exception cref="WriteFailedException">It was rejected, or the leader's response was lost.</exception>
    public static ValueTask<TentativeWrite> WriteTentativeAsync(
        this IKeyValueStore store, KeyValueTransaction transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return ExecuteAsync(store, new StoreRequest.WriteTentative(transaction), cancellationToken);
    }

    /// <summary>Gets what the serving node knows about a tentative write.</summary>
    public static ValueTask<TentativeOutcome> GetOutcomeAsync(
        this IKeyValueStore store, TentativeWrite write, CancellationToken cancellationToken = default) =>
        ExecuteAsync(store, new StoreRequest.GetOutcome(write), cancellationToken);

    private static ValueTask<T> ExecuteAsync<T>(IKeyValueStore store, StoreRequest<T> request, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.ExecuteAsync(request, token);
    }
}
