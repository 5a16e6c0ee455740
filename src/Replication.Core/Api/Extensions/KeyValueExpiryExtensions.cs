using static Replication.ValueFormats;

namespace Replication;

/// <summary>Reads and changes when keys expire. Writes throw <see cref="WriteFailedException"/> unless they commit.
/// </summary>
public static class KeyValueExpiryExtensions
{
    /// <summary>Sets a key that is deleted at a wall-clock time, by the leader's clock. Downtime counts.</summary>
    public static Task<TransactionResult> PutUntilAsync(
        this IKeyValueStore store, string key, StoreBytes value, DateTimeOffset expiresAt,
        CancellationToken cancellationToken = default) =>
        store.RunAsync(TxnOperation.PutUntil(Encode(key), value, expiresAt), default, cancellationToken);

    /// <summary>Replaces a key's expiry or lease by a time to live. Returns whether the key exists.</summary>
    public static Task<bool> ExpireAfterAsync(
        this IKeyValueStore store, string key, TimeSpan ttl, CancellationToken cancellationToken = default) =>
        ChangeAsync(store, TxnOperation.ExpireAfter(Encode(key), ttl), cancellationToken);

    /// <summary>Replaces a key's expiry or lease by a deadline. Returns whether the key exists.</summary>
    public static Task<bool> ExpireAtAsync(
        this IKeyValueStore store, string key, DateTimeOffset expiresAt,
        CancellationToken cancellationToken = default) =>
        ChangeAsync(store, TxnOperation.ExpireAt(Encode(key), expiresAt), cancellationToken);

    /// <summary>Makes a key permanent. Returns whether it exists.</summary>
    public static Task<bool> PersistAsync(
        this IKeyValueStore store, string key, CancellationToken cancellationToken = default) =>
        ChangeAsync(store, TxnOperation.Persist(Encode(key)), cancellationToken);

    /// <summary>Reads when a key expires, with linearizable reads of the key and its lease.</summary>
    /// <exception cref="ReplicationException">The store is a gateway, which does not know.</exception>
    public static async Task<KeyExpiry> GetExpiryAsync(
        this IKeyValueStore store, string key, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        for (Backoff backoff = new(2, 200); ; await backoff.DelayAsync(cancellationToken).ConfigureAwait(false))
        {
            KeyValueReadResult read = await store
                .GetAsync(Encode(key), ReadConsistency.Linearizable, cancellationToken).ConfigureAwait(false);
            read.ThrowIfOmitted();
            if (read is { Found: true, IsFromGateway: true })
            {
                throw new ReplicationException(
                    $"Store '{store.Name}' is served by a gateway, which cannot tell when keys expire. Ask the "
                    + "cluster or database that owns the key.");
            }

            if (read.LeaseId == 0)
            {
                return new(read.Found, null);
            }

            // If the lease is gone, the key has expired or was replaced between the two reads.
            if (await store.GetLeaseAsync(read.LeaseId, cancellationToken).ConfigureAwait(false) is { } lease)
            {
                return new(true, lease);
            }
        }
    }

    private static async Task<bool> ChangeAsync(
        IKeyValueStore store, TxnOperation change, CancellationToken cancellationToken) =>
        (await store.RunAsync(change, default, cancellationToken).ConfigureAwait(false)).Results[0].Count > 0;
}
