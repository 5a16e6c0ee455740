using Replication.Hosting;

namespace Replication.Transport;

/// <summary>A leader's question what time a voter has, or the voter's reply.</summary>
/// <param name="group">The group.</param>
/// <param name="term">The leader's term.</param>
/// <param name="serial">A number that rises once an earlier reading has been committed.</param>
/// <param name="askedAt">The leader's monotonic clock when it first asked. A reply repeats it.</param>
internal sealed class ClockReading(GroupId group, Term term, long serial, long askedAt) : PeerMessage(group)
{
    public Term Term => term;

    public long Serial => serial;

    public long AskedAt => askedAt;

    public bool IsReply { get; init; }

    /// <summary>Gets the voter's wall clock in Unix milliseconds.</summary>
    public long Wall { get; init; }

    /// <summary>Gets that clock without the forward jumps that the voter has seen since the committed reading.
    /// </summary>
    public long Steady { get; init; }

    public override bool IsBulk => false;

    public override int SizeBytes => 64;
}
