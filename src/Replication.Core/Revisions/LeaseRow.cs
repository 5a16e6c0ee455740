using Replication.Primitives;

namespace Replication.Kv.Leases;

/// <summary>The replicated state of a lease.</summary>
/// <param name="Id">The id.</param>
/// <param name="Ttl">The time to live in milliseconds; 0 in the notice that a lease has ended. A value above
/// <see cref="MaxTtl"/> encodes a <see cref="Deadline"/>, so history, links and backups carry both alike.</param>
/// <param name="ExpiresAt">The lease clock reading at which the time to live has certainly elapsed.</param>
/// <param name="RenewedBy">The log index of the last grant or keep-alive.</param>
/// <param name="IsKeyTtl">Whether a put with a time to live created it. It then ends with that key.</param>
internal readonly record struct LeaseRow(long Id, long Ttl, long ExpiresAt, long RenewedBy, bool IsKeyTtl)
{
    public const long MinTtl = 1000;
    public const long MaxTtl = 365L * 24 * 3600 * 1000;

    // The years 2000 and 6000. A Unix time in seconds or microseconds is outside this range.
    public const long MinDeadline = 946_684_800_000;
    public const long MaxDeadline = 127_174_492_800_000;

    private const long KeyTtlFlag = 1;
    private const long UnrenewedFlag = 2;

    /// <summary>Gets whether it is a key's own lease that is known to have had no keep-alive.</summary>
    public bool IsUnrenewed { get; init; }

    /// <summary>Gets the Unix time in milliseconds at which it ends; null if it has a time to live.</summary>
    public long? Deadline => Ttl > MaxTtl ? Ttl : null;

    /// <summary>Gets what history keeps of the lease, which is enough to recreate it elsewhere.</summary>
    public long Term => IsKeyTtl ? -Ttl : Ttl;

    public KeyRevisions Fields =>
        new(Ttl, ExpiresAt, RenewedBy, (IsKeyTtl ? KeyTtlFlag : 0) | (IsUnrenewed ? UnrenewedFlag : 0));

    public static LeaseRow FromFields(long id, KeyRevisions fields)
    {
        (long ttl, long expiresAt, long renewedBy, long flags) = fields;
        return new LeaseRow(id, ttl, expiresAt, renewedBy, (flags & KeyTtlFlag) != 0)
        {
            IsUnrenewed = (flags & UnrenewedFlag) != 0,
        };
    }

    /// <summary>Validates a deadline and rounds it up to Unix milliseconds.</summary>
    public static long CheckDeadline(DateTimeOffset expiresAt) =>
        expiresAt.ToUnixTimeMilliseconds() + Math.Sign(expiresAt.Ticks % TimeSpan.TicksPerMillisecond)
            is >= MinDeadline and <= MaxDeadline and long milliseconds
            ? milliseconds
            : throw new ArgumentOutOfRangeException(
                nameof(expiresAt), $"The deadline is {expiresAt:O}; it must be in the years 2000 to 5999.");

    /// <summary>Validates a time to live and rounds it up to milliseconds.</summary>
    public static long CheckTtl(TimeSpan ttl) => ttl.TotalMilliseconds is >= MinTtl and <= MaxTtl
        ? (long)Math.Ceiling(ttl.TotalMilliseconds)
        : throw new ArgumentOutOfRangeException(
            nameof(ttl), $"The time to live is {ttl}; it must be from 1 second to 365 days.");
}
