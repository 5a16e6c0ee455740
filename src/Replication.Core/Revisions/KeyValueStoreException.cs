namespace Replication;

/// <summary>A store refused a request. The request changed nothing.</summary>
/// <param name="error">Why.</param>
/// <param name="message">What failed, with which values, and what to do.</param>
public sealed class KeyValueStoreException(StoreError error, string message) : ReplicationException(message)
{
    /// <summary>Gets why the request was refused.</summary>
    public StoreError Error => error;

    /// <summary>Gets the oldest revision that the same request could use if <see cref="StoreError.Compacted"/>, or the
    /// node's current revision if the request was ahead of it; otherwise 0.</summary>
    public long AvailableRevision { get; init; }

    /// <summary>Gets the bound that the node can meet if <see cref="StoreError.TooStale"/>; null if unknown.</summary>
    public TimeSpan? Staleness { get; init; }

    /// <summary>Gets the name of the index that refused the request; null if none did.</summary>
    public string? IndexName { get; init; }

    /// <summary>Gets the state in which a unique index refused the request, on the node that proposed it.</summary>
    internal StorePosition RefusedAt { get; init; }

    /// <summary>Gets whether the same request may succeed later or on another node.</summary>
    public override bool IsSafeToRetry =>
        error is StoreError.SessionNotReady or StoreError.TooStale or StoreError.TooManyWatchers
            or StoreError.IndexNotReady;
}

/// <summary>Why a store refused a request. The numbers are part of the log and wire formats.</summary>
public enum StoreError
{
    /// <summary>No error, or one that this version does not know.</summary>
    None = 0,

    /// <summary>The store has no revisions, because it has a custom engine or a gateway serves it.</summary>
    RevisionsUnavailable = 1,

    /// <summary>The revision or timestamp is no longer retained.</summary>
    Compacted = 2,

    /// <summary>The store has not reached the revision.</summary>
    FutureRevision = 3,

    /// <summary>A timestamp is more than a second ahead of the leader's clock.</summary>
    FutureTimestamp = 4,

    /// <summary>This node is behind the session token and cannot catch up now.</summary>
    SessionNotReady = 5,

    /// <summary>The token or position is from a part of the history that was abandoned.</summary>
    SessionLost = 6,

    /// <summary>The token or position is from another cluster's store.</summary>
    TokenForeign = 7,

    /// <summary>This node cannot meet the staleness bound now.</summary>
    TooStale = 8,

    /// <summary>The lease has expired, was revoked, never existed, or is another key's own lease.</summary>
    LeaseNotFound = 9,

    /// <summary>The value to increment is not a 64-bit decimal integer, or the sum is not.</summary>
    NotAnInteger = 10,

    /// <summary>The transaction would read or change too much.</summary>
    TransactionTooLarge = 11,

    /// <summary>The store has reached MaxLeases.</summary>
    TooManyLeases = 12,

    /// <summary>The store has reached MaxWatchers on this node, or the node has no memory for more watches.
    /// </summary>
    TooManyWatchers = 13,

    /// <summary>The store has reached its limit of history holds.</summary>
    TooManyHolds = 14,

    /// <summary>The cluster is not the primary. Callers get a <see cref="NotPrimaryException"/> instead.</summary>
    NotPrimary = 15,

    /// <summary>This standby does not have the keys: it copies another prefix, or is still seeding.</summary>
    NotReplicated = 16,

    /// <summary>An active-active link merges the keys, and does not allow this operation or read level.</summary>
    NotMergeable = 17,

    /// <summary>The operation needs an upgrade that this or a linked cluster has not finished, or a log with the
    /// built-in engine.</summary>
    UpgradePending = 18,

    /// <summary>The log has reached its limit of named consumers.</summary>
    TooManyConsumers = 19,

    /// <summary>The write would give two items the same values in a unique index.</summary>
    UniqueViolation = 20,

    /// <summary>The indexed members of a written value have more than 1,024 bytes together, or a unique index cannot
    /// read them.</summary>
    IndexValueTooLarge = 21,

    /// <summary>The index is still being built, or a unique index is not enforced yet.</summary>
    IndexNotReady = 22,

    /// <summary>The store has no index with this definition.</summary>
    IndexNotFound = 23,

    /// <summary>Duplicates, or items that it cannot index, keep the index from serving lookups.</summary>
    IndexInvalid = 24,

    /// <summary>The store has reached its limit of 32 indexes.</summary>
    TooManyIndexes = 25,

    /// <summary>A GeoAcked write names a link that does not exist. Nothing was written.</summary>
    LinkNotFound = 26,
}
