using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Tree;

namespace Replication.Kv.Leases;

/// <summary>The replicated state of a lease.</summary>
/// <param name="Id">The id.</param>
/// <param name="Ttl">The time to live in milliseconds; 0 in the notice that a lease has ended.</param>
/// <param name="ExpiresAt">The lease clock reading at which the time to live has certainly elapsed.</param>
/// <param name="RenewedBy">The log index of the last grant or keep-alive.</param>
/// <param name="IsKeyTtl">Whether a put with a time to live created it. It then ends with that key.</param>
internal readonly record struct LeaseRow(long Id, long Ttl, long ExpiresAt, long RenewedBy, bool IsKeyTtl)
{
    public const long MinTtl = 1000;
    public const long MaxTtl = 365L * 24 * 3600 * 1000;

    /// <summary>Gets what history keeps of the lease, which is enough to recreate it elsewhere.</summary>
    public long Term => IsKeyTtl ? -Ttl : Ttl;

    public KeyRevisions Fields => new(Ttl, ExpiresAt, RenewedBy, IsKeyTtl ? 1 : 0);

    public static LeaseRow Of(KeyVersion row)
    {
        (long ttl, long expiresAt, long renewedBy, long isKeyTtl) = row.Revisions;
        return new LeaseRow(SystemRows.NumberOf(row), ttl, expiresAt, renewedBy, isKeyTtl != 0);
    }

    /// <summary>Validates a time to live and rounds it up to milliseconds.</summary>
    public static long CheckTtl(TimeSpan ttl) => ttl.TotalMilliseconds is >= MinTtl and <= MaxTtl
        ? (long)Math.Ceiling(ttl.TotalMilliseconds)
        : throw new ArgumentOutOfRangeException(
            nameof(ttl), $"The time to live is {ttl}; it must be from 1 second to 365 days.");
}
