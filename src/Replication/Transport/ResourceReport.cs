using Replication.Hosting;

namespace Replication.Transport;

/// <summary>Tells the other members how much memory and disk space the sender has for a group.</summary>
internal sealed class ResourceReport(GroupId group, long indexBytesMax, bool isDiskFull, bool wantsReply)
    : PeerMessage(group)
{
    private const long NoQuotaBit = 1L << 62;

    /// <summary>Gets <see cref="MemoryBytes"/> and <see cref="HasKeyQuota"/> as they are sent.</summary>
    public long IndexBytesMax => indexBytesMax;

    /// <summary>Gets a third of the sender's memory limit, less what the keys of its other groups take.</summary>
    public long MemoryBytes => indexBytesMax & ~NoQuotaBit;

    /// <summary>Gets whether the group's keys must fit in <see cref="MemoryBytes"/>.</summary>
    public bool HasKeyQuota => (indexBytesMax & NoQuotaBit) == 0;

    /// <summary>Gets whether the sender's disk is below its reserve.</summary>
    public bool IsDiskFull => isDiskFull;

    /// <summary>Gets whether less than a fifth of the sender's disk is free. It is a further field, which is written
    /// only if it is true and needs protocol 9.</summary>
    public bool IsDiskLow { get; init; }

    /// <summary>Gets whether the receiver should send its own report.</summary>
    public bool WantsReply => wantsReply;

    public override bool IsBulk => false;

    public override int SizeBytes => 32;

    /// <summary>Encodes the <see cref="IndexBytesMax"/> of a sender that keeps its keys on disk.</summary>
    public static long WithoutQuota(long memoryBytes) => memoryBytes | NoQuotaBit;
}
