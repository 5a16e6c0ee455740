using Replication.Kv.Leases;

namespace Replication.Patterns.Transfer;

/// <summary>When an exported or imported key expires. The default value means never.</summary>
/// <param name="Milliseconds">A time to live or, above <see cref="LeaseRow.MaxTtl"/>, a Unix time.</param>
internal readonly record struct Expiry(long Milliseconds)
{
    public static Expiry Shortest => new(LeaseRow.MinTtl);

    /// <summary>Gets the lease that an imported key had in its source; 0 if unknown.</summary>
    public long Lease { get; init; }

    public bool IsNever => Milliseconds == 0;

    public TimeSpan? Ttl => Milliseconds is > 0 and <= LeaseRow.MaxTtl ? TimeSpan.FromMilliseconds(Milliseconds) : null;

    public DateTimeOffset? Deadline =>
        Milliseconds > LeaseRow.MaxTtl ? DateTimeOffset.FromUnixTimeMilliseconds(Milliseconds) : null;

    public static Expiry Of(LeaseInfo lease) => new(lease.ExpiresAt?.ToUnixTimeMilliseconds() ?? Math.Max(
        LeaseRow.MinTtl, (long)Math.Ceiling(Math.Min(lease.Remaining.TotalMilliseconds, lease.Ttl.TotalMilliseconds))));
}
