using Replication.Hosting;

namespace Replication.Transport;

/// <summary>What a node with self-healing tells its peers about itself. It belongs to no group.</summary>
internal sealed class HealthReport(
    int leaders, TimeSpan flushLatency, bool acceptsLeaders, HealingActivity activity, long[] heard)
    : PeerMessage(default)
{
    /// <summary>Gets how many groups the sender leads.</summary>
    public int Leaders => leaders;

    /// <summary>Gets how long the sender's latest flushes took; zero if it has made none.</summary>
    public TimeSpan FlushLatency => flushLatency;

    /// <summary>Gets whether leadership may be moved to the sender.</summary>
    public bool AcceptsLeaders => acceptsLeaders;

    public HealingActivity Activity => activity;

    /// <summary>Gets the ids of the nodes from which the sender got a message since its previous report.</summary>
    public long[] Heard => heard;

    public override bool IsBulk => false;

    public override int SizeBytes => 32 + (5 * heard.Length);
}

/// <summary>A node's part in taking turns to heal. The numbers are part of the wire format.</summary>
internal enum HealingActivity : byte
{
    Idle = 0,
    Waiting = 1,
    Acting = 2,
}
