using Replication.Hosting;

namespace Replication.Transport;

/// <summary>A node's wall clock, exchanged while a clock jump is unconfirmed. It belongs to no group.</summary>
internal sealed class ClockReport(long unixMilliseconds, bool wantsReply) : PeerMessage(default)
{
    /// <summary>The end of the year 9999.</summary>
    public const long MaxUnixMilliseconds = 253_402_300_799_999;

    /// <summary>Gets the sender's wall clock, whether or not the sender trusts it.</summary>
    public long UnixMilliseconds => unixMilliseconds;

    public bool WantsReply => wantsReply;

    public override bool IsBulk => false;

    public override int SizeBytes => 32;
}
