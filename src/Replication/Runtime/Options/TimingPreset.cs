namespace Replication.Hosting;

/// <summary>Defaults for heartbeats and election timeouts that suit a kind of network.</summary>
public enum TimingPreset
{
    /// <summary>Nodes in one region: heartbeats every 50 ms, and elections after 300 to 600 ms.</summary>
    Lan = 0,

    /// <summary>Nodes in several regions: heartbeats every 100 ms, and elections after 600 to 1,000 ms. That leaves
    /// time for a TCP retransmission at round trips of up to about 200 ms.</summary>
    Wan = 1,
}
