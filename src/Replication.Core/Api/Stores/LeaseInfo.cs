namespace Replication;

/// <summary>A lease. Its keys are deleted when it expires or is revoked.</summary>
/// <param name="Id">The id.</param>
/// <param name="Ttl">How long it lasts at least, counted from when a grant or keep-alive was sent.</param>
/// <param name="Remaining">The responding node's estimate of the time left.</param>
public readonly record struct LeaseInfo(long Id, TimeSpan Ttl, TimeSpan Remaining)
{
    /// <summary>Gets the deadline of a key that has one; otherwise null. A keep-alive does not move it, and
    /// <see cref="Ttl"/> is then the time left.</summary>
    public DateTimeOffset? ExpiresAt { get; init; }
}

/// <summary>A lease in a listing.</summary>
/// <param name="Lease">The lease.</param>
/// <param name="KeyCount">How many keys are attached to it.</param>
/// <param name="FirstKey">The lowest of them; empty if there are none.</param>
public readonly record struct LeaseSummary(LeaseInfo Lease, long KeyCount, ReadOnlyMemory<byte> FirstKey);

/// <summary>When a key expires.</summary>
/// <param name="Found">Whether the key exists.</param>
/// <param name="Lease">Its time to live, deadline or shared lease; null if it is permanent or absent.</param>
public readonly record struct KeyExpiry(bool Found, LeaseInfo? Lease);
