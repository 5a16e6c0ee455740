using Replication.Kv.Leases;

namespace Replication.Patterns.Collections;

/// <summary>The put of an item, and the deadline that the item then has.</summary>
internal sealed record ItemPut(TxnOperation Operation, DateTimeOffset? ExpiresAt);

/// <summary>When a written item expires: after a time, at a deadline or, with neither, never.</summary>
/// <remarks>Both become a deadline. A time to live would restart at a failover, and could not be shown exactly.
/// </remarks>
internal readonly record struct ItemExpiry(TimeSpan? After, DateTimeOffset? At)
{
    private static readonly TimeSpan MaxLifetime = TimeSpan.FromDays(365_000);

    public static TimeSpan Check(TimeSpan lifetime, string name) => lifetime > TimeSpan.Zero && lifetime <= MaxLifetime
        ? lifetime
        : throw new ArgumentOutOfRangeException(
            name, lifetime, "An item's lifetime must be positive, and at most 1,000 years.");

    public static DateTimeOffset Check(DateTimeOffset deadline) =>
        DateTimeOffset.FromUnixTimeMilliseconds(LeaseRow.CheckDeadline(deadline));

    public DateTimeOffset? DeadlineAt(DateTimeOffset now) => After is { } lifetime ? Check(now + lifetime) : At;
}
