namespace Replication;

/// <summary>An operation of a transaction.</summary>
public sealed class TxnOperation
{
    internal TxnOperation(TxnOperationKind kind, StoreBytes key = default) => (Kind, Key) = (kind, key.Memory);

    /// <summary>Gets what it does.</summary>
    public TxnOperationKind Kind { get; }

    /// <summary>Gets the key; empty for a range operation.</summary>
    public ReadOnlyMemory<byte> Key { get; }

    /// <summary>Gets the value of a put.</summary>
    public ReadOnlyMemory<byte> Value { get; internal init; }

    /// <summary>Gets the keys of a range operation; otherwise null.</summary>
    public RangeQuery? Query { get; internal init; }

    /// <summary>Gets the lease of a put; 0 for none.</summary>
    public long LeaseId { get; internal init; }

    /// <summary>Gets the time to live that it gives the key; null for none.</summary>
    public TimeSpan? Ttl { get; internal init; }

    /// <summary>Gets the deadline that it gives the key; null for none.</summary>
    public DateTimeOffset? ExpiresAt { get; internal init; }

    /// <summary>Gets the amount of an increment.</summary>
    public long Delta { get; internal init; }

    internal bool HasExpiry => Ttl is not null || ExpiresAt is not null || LeaseId != 0;

    internal bool NeedsUpgrade => ExpiresAt is not null || Kind == TxnOperationKind.SetExpiry;

    internal TxnOperation Copy() => new(Kind, Key.ToArray())
    {
        Value = Value.ToArray(),
        Query = Query is not { Range: var range } ? null : Query with
        {
            Range = range with { From = range.From.ToArray(), To = range.To.ToArray() },
        },
        LeaseId = LeaseId,
        Ttl = Ttl,
        ExpiresAt = ExpiresAt,
        Delta = Delta,
    };

    /// <summary>Reads a key.</summary>
    public static TxnOperation Get(StoreBytes key) => new(TxnOperationKind.Get, key);

    /// <summary>Reads or counts a range.</summary>
    public static TxnOperation GetRange(RangeQuery query) =>
        new(TxnOperationKind.GetRange) { Query = query ?? throw new ArgumentNullException(nameof(query)) };

    /// <summary>Sets a key, and replaces any lease that it had.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="ttl">Gives the key a lease of its own, from 1 s to 365 days, which ends with the key.</param>
    /// <param name="leaseId">Attaches the key to an existing lease instead.</param>
    public static TxnOperation Put(StoreBytes key, StoreBytes value, TimeSpan? ttl = null, long leaseId = 0) =>
        new(TxnOperationKind.Put, key) { Value = value.Memory, Ttl = ttl, LeaseId = leaseId };

    /// <summary>Sets a key that is deleted at a wall-clock time, and replaces any lease that it had.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiresAt">The deadline, by the leader's clock. If it has passed, the delete follows at once.
    /// </param>
    public static TxnOperation PutUntil(StoreBytes key, StoreBytes value, DateTimeOffset expiresAt) =>
        new(TxnOperationKind.Put, key) { Value = value.Memory, ExpiresAt = expiresAt };

    /// <summary>Replaces a key's expiry or lease by a time to live. The result's count is 1 if it exists.</summary>
    public static TxnOperation ExpireAfter(StoreBytes key, TimeSpan ttl) =>
        new(TxnOperationKind.SetExpiry, key) { Ttl = ttl };

    /// <summary>Replaces a key's expiry or lease by a deadline. The result's count is 1 if it exists.</summary>
    public static TxnOperation ExpireAt(StoreBytes key, DateTimeOffset expiresAt) =>
        new(TxnOperationKind.SetExpiry, key) { ExpiresAt = expiresAt };

    /// <summary>Makes a key permanent. The result's count is 1 if it exists.</summary>
    public static TxnOperation Persist(StoreBytes key) => new(TxnOperationKind.SetExpiry, key);

    /// <summary>Deletes a key if it exists.</summary>
    public static TxnOperation Delete(StoreBytes key) => new(TxnOperationKind.Delete, key);

    /// <summary>Deletes the keys of a range.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="limit">By default all keys are deleted, or the transaction fails as too large. With a limit, it
    /// deletes at most that many of the first keys, stops early at the size limit, and reports whether more remain.
    /// </param>
    public static TxnOperation DeleteRange(KeyRange range, int limit = int.MaxValue) =>
        new(TxnOperationKind.DeleteRange) { Query = new RangeQuery(range) { Limit = limit } };

    /// <summary>Adds to a 64-bit integer stored as decimal text. An absent key counts as 0.</summary>
    /// <param name="key">The key. It keeps its lease.</param>
    /// <param name="delta">The amount; may be negative.</param>
    /// <param name="ttl">The time to live if this creates the key.</param>
    public static TxnOperation Increment(StoreBytes key, long delta = 1, TimeSpan? ttl = null) =>
        new(TxnOperationKind.Increment, key) { Delta = delta, Ttl = ttl };
}

/// <summary>What an operation of a transaction does. The numbers are part of the log format.</summary>
public enum TxnOperationKind
{
    /// <summary>Reads a key.</summary>
    Get = 0,

    /// <summary>Sets a key.</summary>
    Put = 1,

    /// <summary>Deletes a key.</summary>
    Delete = 2,

    /// <summary>Adds to a number.</summary>
    Increment = 3,

    /// <summary>Reads a range.</summary>
    GetRange = 4,

    /// <summary>Deletes a range.</summary>
    DeleteRange = 5,

    /// <summary>Changes when a key expires, and keeps its value.</summary>
    SetExpiry = 6,
}
