using Replication.Hosting;

namespace Replication.Transport;

/// <summary>What a <see cref="RepairReport"/> says of its sender. The numbers are sent.</summary>
internal enum RepairStatus : byte
{
    /// <summary>It is intact, and can send its state.</summary>
    Healthy,

    /// <summary>It is intact, but has no disk space to prepare a transfer.</summary>
    DiskFull,

    /// <summary>It cannot lead, and asks for the receiver's report.</summary>
    Damaged,

    /// <summary>As <see cref="Damaged"/>, and it asks for the receiver's state.</summary>
    WantsState,
}

/// <summary>A damaged replica's call for help, or a healthy replica's response.</summary>
internal sealed class RepairReport(GroupId group, RepairStatus status, Term term, LogIndex index) : PeerMessage(group)
{
    public RepairStatus Status => status;

    public bool IsDamaged => status >= RepairStatus.Damaged;

    /// <summary>Gets the sender's term. That of a damaged sender is durable.</summary>
    public Term Term => term;

    /// <summary>Gets the oldest state that a damaged sender accepts, or a healthy sender's commit index.</summary>
    public LogIndex Index => index;

    public override bool IsBulk => false;

    public override int SizeBytes => 32;
}

/// <summary>Committed entries from a damaged replica, for a healthy one that is too far behind to repair it.</summary>
internal sealed class RepairEntries(RaftPeerMessage append) : PeerMessage(append.Group)
{
    /// <summary>Gets the entries, as an AppendEntries message.</summary>
    public RaftPeerMessage Append => append;

    public override bool IsBulk => true;

    public override int SizeBytes => append.SizeBytes + 16;

    internal override void Retain() => append.Retain();

    internal override void Release() => append.Release();
}
