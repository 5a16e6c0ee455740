using Replication.Primitives;

namespace Replication.Transport;

/// <summary>A leader's question which command format a member supports for a group, or the member's reply.</summary>
internal sealed class FormatReport(GroupId group, long askedAt, int format, long[] waitingFor) : PeerMessage(group)
{
    /// <summary>Gets the leader's clock when it asked. A reply repeats it.</summary>
    public long AskedAt => askedAt;

    /// <summary>Gets the newest format that the member agrees to; 0 in a question.</summary>
    public int Format => format;

    /// <summary>Gets, in a question, the nodes that have not agreed, so that every member can name them.</summary>
    public long[] WaitingFor => waitingFor;

    public override bool IsBulk => false;

    public override int SizeBytes => 32 + (5 * waitingFor.Length);
}
