using Replication.Cluster.Placement;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Nodes;

/// <summary>What this node knows about another node, across all groups. Times are those of the agent's clock.
/// </summary>
internal sealed class PeerHealth(NodeId id, PlacementSettings settings, TimeSpan createdAt)
{
    // Small latencies differ by large factors without harm, so a slow node must exceed both limits.
    private const int SlowFactor = 4;
    private static readonly TimeSpan SlowFloor = TimeSpan.FromMilliseconds(10);

    // A fast interval cancels this many slow ones, so a node that is slow only at times never counts.
    private const int RecoveryFactor = 3;

    private readonly Queue<(GroupId Group, TimeSpan At)> _handovers = new();
    private HealthReport? _arrived;
    private TimeSpan _reportedAt;
    private TimeSpan _heardAt = createdAt;
    private TimeSpan _now = createdAt;
    private TimeSpan _balancedAt = createdAt;
    private bool _isAlive;
    private bool _hasReported;

    public NodeId Id => id;

    /// <summary>Gets its latest report for self-healing; null if it has sent none lately.</summary>
    public HealthReport? Report { get; private set; }

    /// <summary>Gets whether it used to send reports and has stopped.</summary>
    public bool HasStoppedReporting => _hasReported && Report is null;

    /// <summary>Gets or sets whether it sent this node a message since this node's last report.</summary>
    public bool IsHeardDirectly { get; set; }

    /// <summary>Gets for how long neither this node nor a reporting peer has heard from it.</summary>
    public TimeSpan Absence => _now - _heardAt;

    /// <summary>Gets or sets its latest report on the placement, however old.</summary>
    public NodeReport? Placement { get; set; }

    /// <summary>Gets or sets the age of that report, in whole intervals.</summary>
    public TimeSpan Silence { get; set; }

    /// <summary>Gets for how long this node's flushes have been much slower than its flushes.</summary>
    public TimeSpan FasterFor { get; private set; }

    /// <summary>Gets for how long it has led at least two groups fewer than this node.</summary>
    public TimeSpan LighterFor => _now - _balancedAt;

    /// <summary>Gets at most how many groups it leads: its report may not include the latest handovers yet.</summary>
    public long Leaders => (long)(Report?.Leaders ?? 0) + _handovers.Count;

    /// <summary>Gets the groups that it was just handed, and the placed ones that it leads. It lists those while it
    /// leads at least two groups fewer than this node.</summary>
    public IEnumerable<GroupId> Led => _handovers.Select(each => each.Group).Union(Placement?.Led ?? []);

    /// <summary>Gets whether it leads at least two groups more than this node, and so may hand some over.</summary>
    public bool IsHeavier { get; private set; }

    public static bool IsMuchSlower(TimeSpan latency, TimeSpan other) =>
        other > TimeSpan.Zero && latency >= SlowFloor && latency / SlowFactor >= other;

    /// <summary>Notes that some node has heard from it.</summary>
    public void IsAlive() => _isAlive = true;

    public void Received(HealthReport? report) => _arrived = report ?? _arrived;

    public void HandedOver(GroupId group) => _handovers.Enqueue((group, _now));

    /// <summary>Takes in what has arrived. Dating it now, and not earlier, can only shorten a silence.</summary>
    public void Advance(TimeSpan now)
    {
        _now = now;
        _heardAt = _isAlive ? now : _heardAt;
        if (_arrived is not null)
        {
            (Report, _reportedAt, _hasReported) = (_arrived, now, true);
        }
        else if (now - _reportedAt >= settings.ReportLifetime)
        {
            Report = null;
        }

        (_arrived, _isAlive) = (null, false);
        while (_handovers.TryPeek(out var first) && now - first.At > settings.ReportLifetime + settings.ReportDelay)
        {
            _handovers.Dequeue();
        }
    }

    public void CompareLeaders(int ownLeaders)
    {
        IsHeavier = Report?.Leaders - ownLeaders >= 2;
        if (Report is null || ownLeaders - Report.Leaders < 2)
        {
            _balancedAt = _now;
        }
    }

    /// <summary>Compares an interval in which this node flushed. Idle intervals are no evidence either way.</summary>
    public void CompareFlushes(TimeSpan ownLatency)
    {
        bool isFaster = Report is { } report && IsMuchSlower(ownLatency, report.FlushLatency);
        TimeSpan change = isFaster ? settings.Interval : -RecoveryFactor * settings.Interval;
        FasterFor = new TimeSpan(Math.Clamp((FasterFor + change).Ticks, 0, settings.BalanceAfter.Ticks));
    }
}
