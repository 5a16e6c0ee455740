using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Links;

/// <summary>A fault in one direction between two sites.</summary>
/// <param name="From">The sender.</param>
/// <param name="To">The receiver.</param>
/// <param name="SparesReplies">Whether only the sender's own calls fail, as behind a firewall.</param>
internal readonly record struct RegionCut(Site From, Site To, bool SparesReplies = false);

/// <summary>Decides what happens to each message between sites. Times are in nanoseconds.</summary>
internal sealed class WideAreaNetwork(RandomStream random, bool isNarrow)
{
    private readonly long _latency = random.LogBetween(2, 100) * GeoWorld.Millisecond;

    public List<RegionCut> Cuts { get; } = [];

    /// <summary>Gets the sites that are cut off from all others.</summary>
    public List<Site> Isolated { get; } = [];

    /// <summary>Gets the groups whose links get no replies.</summary>
    public List<SiteGroup> Silent { get; } = [];

    /// <summary>Gets or sets the probability, for each of them, of a loss, a long delay and a duplicate.</summary>
    public double FaultRate { get; set; }

    /// <summary>Gets or sets the time that a stream needs per byte. Slow links prolong a snapshot.</summary>
    public long TimePerByte { get; set; } = random.LogBetween(isNarrow ? 30_000 : 1_000, 60_000);

    /// <summary>Gets or sets how many faults keep streams from delivering anything.</summary>
    public int Stalls { get; set; }

    public bool StallsNextDrain { get; set; }

    /// <summary>Draws how long a message takes; null if it is lost.</summary>
    public long? DelayOf(Site from, Site to, bool isReply)
    {
        if (Cuts.Contains(new RegionCut(from, to)) || (!isReply && Cuts.Contains(new RegionCut(from, to, true))))
        {
            from.Cluster.Probes.Reached(Cuts.Contains(new(to, from)) ? Probe.RegionCut : Probe.RegionCutOneWay);
            return null;
        }

        return Isolated.Contains(from) || Isolated.Contains(to) || random.Chance(FaultRate) ? null
            : _latency + random.Exponential(_latency / 10) + (DrawLateness() ?? 0);
    }

    /// <summary>Draws a long delay at the fault rate; otherwise null.</summary>
    public long? DrawLateness() =>
        random.Chance(FaultRate) ? random.LogBetween(50, 5_000) * GeoWorld.Millisecond : null;
}
