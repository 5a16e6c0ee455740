using Replication.Patterns.Coordination;

namespace Replication;

/// <summary>Self-renewing leases, distributed locks and leader election.</summary>
/// <remarks>A time to live is from 1 s to 365 days. For locks and elections it defaults to 15 s, and says how long a
/// crashed holder blocks the others. Their keys start with <c>_locks/</c> and <c>_elections/</c>.</remarks>
public static class CoordinationExtensions
{
    /// <summary>Grants a lease, and renews it until the handle is disposed.</summary>
    /// <exception cref="WriteFailedException">No lease could be granted now.</exception>
    /// <exception cref="KeyValueStoreException">The store has too many leases.</exception>
    public static Task<LeaseHandle> OpenLeaseAsync(
        this IKeyValueStore store, TimeSpan ttl, CancellationToken cancellationToken = default) =>
        LeaseHandle.OpenAsync(store, ttl, TimeProvider.System, cancellationToken);

    /// <summary>Waits for a lock, also through outages. Callers get it in order of arrival. It is not reentrant.
    /// </summary>
    /// <returns>The held lock. Dispose it to release it; the cancellation token only ends the wait.</returns>
    public static async Task<LockHandle> AcquireLockAsync(
        this IKeyValueStore store, string name, TimeSpan? ttl = null, CancellationToken cancellationToken = default) =>
        (await store.TryAcquireLockAsync(name, Timeout.InfiniteTimeSpan, ttl, cancellationToken)
            .ConfigureAwait(false))!;

    /// <summary>Takes a lock if it is free, or becomes free within <paramref name="timeout"/>.</summary>
    /// <returns>The held lock, or null.</returns>
    /// <exception cref="ReplicationException">The store was unavailable for the timeout, and at least 2 s.
    /// </exception>
    public static Task<LockHandle?> TryAcquireLockAsync(
        this IKeyValueStore store, string name, TimeSpan timeout = default, TimeSpan? ttl = null,
        CancellationToken cancellationToken = default) =>
        LockRequest.RunAsync(LockQueue.OfLock(store, name), [], ttl, timeout, cancellationToken);

    /// <summary>Waits until the caller leads an election, and publishes <paramref name="value"/>, such as its address.
    /// Candidates lead in order of arrival.</summary>
    /// <returns>The leadership. Release or dispose it to resign.</returns>
    public static async Task<LockHandle> CampaignAsync(
        this IKeyValueStore store, string name, string value, TimeSpan? ttl = null,
        CancellationToken cancellationToken = default) =>
        (await LockRequest.RunAsync(
            LockQueue.OfElection(store, name), ValueFormats.Encode(value), ttl, Timeout.InfiniteTimeSpan,
            cancellationToken).ConfigureAwait(false))!;

    /// <summary>Reads the leader of an election linearizably. Returns null if there is no candidate.</summary>
    public static async Task<ElectionLeader?> GetLeaderAsync(
        this IKeyValueStore store, string name, CancellationToken cancellationToken = default) =>
        (await LockQueue.OfElection(store, name).ReadFrontAsync(cancellationToken).ConfigureAwait(false)).Leader;

    /// <summary>Streams the current leader of an election and then later ones, or null for none. It continues through
    /// outages until canceled, and skips leaders that are already replaced.</summary>
    public static IAsyncEnumerable<ElectionLeader?> ObserveLeaderAsync(
        this IKeyValueStore store, string name, CancellationToken cancellationToken = default) =>
        LockQueue.OfElection(store, name).ObserveAsync(cancellationToken);
}
