using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.Json;
using Replication.Raft.Primitives;

namespace Replication.Diagnostics;

/// <summary>The measures of one host.</summary>
internal sealed class ReplicationMetrics : IDisposable
{
    private static readonly Dictionary<RejectReason, string> Reasons = Enum.GetValues<RejectReason>()
        .ToDictionary(reason => reason, reason => JsonNamingPolicy.SnakeCaseLower.ConvertName(reason.ToString()));

    private readonly Meter _meter;
    private readonly Counter<long> _elections;
    private readonly Counter<long> _leaderChanges;
    private readonly Histogram<double> _commitDuration;
    private readonly Histogram<double> _applyDuration;
    private readonly Histogram<double> _flushDuration;
    private readonly Counter<long> _dropped;
    private readonly Counter<long> _rejected;
    private readonly Counter<long> _stalls;

    /// <summary>Creates the instruments.</summary>
    /// <param name="factory">Where meters come from; null makes one of its own.</param>
    /// <param name="cluster">The node's cluster.</param>
    /// <param name="node">The node.</param>
    public ReplicationMetrics(IMeterFactory? factory = null, Guid cluster = default, NodeId node = default)
    {
        Node = node;
        MeterOptions options = Instruments.OfNode(cluster, node);
        _meter = factory?.Create(options) ?? new Meter(options);
        _elections = _meter.CreateCounter<long>(MetricNames.Elections, "{election}",
            "Elections that this node stood for.");
        _leaderChanges = _meter.CreateCounter<long>(MetricNames.LeaderChanges, "{change}",
            "Times that this node learned of a leader, itself included.");
        RequestDuration = _meter.CreateDuration(
            MetricNames.RequestDuration, "Calls on a group of this node, embedded or remote.");
        _commitDuration = _meter.CreateDuration(
            MetricNames.CommitDuration, "Leader: from the arrival of a proposal until it is applied.");
        _applyDuration = _meter.CreateDuration(
            MetricNames.ApplyDuration, "From when a batch of entries can be applied until readers see it.");
        _flushDuration = _meter.CreateDuration(
            MetricNames.FlushDuration, "From handing a batch to the write-ahead log until it is durable.");
        _dropped = _meter.CreateCounter<long>(
            MetricNames.DroppedMessages, "{message}", "Messages that found a full queue, no connection or no "
                + "such group.");
        _stalls = _meter.CreateCounter<long>(
            MetricNames.CompactionStalls, "{stall}", "Leader: compaction steps for which writes had to wait.");
        _rejected = _meter.CreateCounter<long>(MetricNames.RejectedProposals, "{proposal}",
            "Proposals that were rejected.");
        Moves = _meter.CreateCounter<long>(
            MetricNames.PlacementMoves, "{move}", "Catalog leader: moves of replicas that ended.");
    }

    /// <summary>Occurs when a group has left this node, so that its series are no longer needed.</summary>
    public event Action? SeriesAbandoned;

    public NodeId Node { get; }

    public Histogram<double> RequestDuration { get; }

    public Counter<long> Moves { get; }

    /// <summary>Gets whether anybody listens to commit durations or spans.</summary>
    public bool IsCommitDurationEnabled => _commitDuration.Enabled || Tracing.Source.HasListeners();

    public bool IsApplyDurationEnabled => _applyDuration.Enabled;

    /// <summary>Reports the counters as zero. A rate misses the first event of a series that appears with it.</summary>
    public void GroupStarted(string group)
    {
        Add(_elections, 0, group);
        Add(_leaderChanges, 0, group);
        Add(_stalls, 0, group);
        _dropped.Add(0);
    }

    public void GroupRemoved() => SeriesAbandoned?.Invoke();

    public void ElectionStarted(string group) => Add(_elections, 1, group);

    public void LeaderChanged(string group) => Add(_leaderChanges, 1, group);

    /// <summary>Records a commit, and adds its span to the proposer's trace if there is one.</summary>
    public void Committed(TimeSpan duration, string group, LogId entry, string? traceParent)
    {
        Record(_commitDuration, duration, group);
        if (traceParent is not null && Tracing.TryContinue(traceParent, null, out ActivityContext parent))
        {
            // The span is made after the fact, so that no proposal has an activity to end on each of its paths.
            using Activity? span = Tracing.Source.StartActivity(
                $"commit {group}", ActivityKind.Internal, parent, startTime: DateTimeOffset.UtcNow - duration);
            span?.SetTag(MetricNames.GroupName, group).SetTag(MetricNames.NodeId, Node.Value)
                .SetTag("replication.raft.term", entry.Term.Value).SetTag("replication.raft.index", entry.Index.Value);
        }
    }

    public void Applied(TimeSpan duration, string group) => Record(_applyDuration, duration, group);

    public void Flushed(TimeSpan duration) => _flushDuration.Record(duration.TotalSeconds);

    public void WritesStalled(string group) => Add(_stalls, 1, group);

    public void Dropped() => _dropped.Add(1);

    public void Rejected(string group, int count, RejectReason reason) =>
        _rejected.Add(count, Instruments.Group(group), new(MetricNames.Reason, Reasons[reason]));

    /// <summary>Shows a number that is read when somebody asks.</summary>
    /// <param name="name">The instrument.</param>
    /// <param name="unit">Its unit; null for a flag.</param>
    /// <param name="description">What it is.</param>
    /// <param name="observe">Reads the number for each group.</param>
    public void Observe<T>(string name, string? unit, string description, Func<IEnumerable<Measurement<T>>> observe)
        where T : struct =>
        _meter.CreateObservableGauge(name, observe, unit, description);

    /// <summary>As <see cref="Observe"/>, for a total that only rises.</summary>
    public void ObserveTotal(
        string name, string unit, string description, Func<IEnumerable<Measurement<long>>> observe) =>
        _meter.CreateObservableCounter(name, observe, unit, description);

    public void Dispose() => _meter.Dispose();

    private static void Add(Counter<long> counter, long count, string group) =>
        counter.Add(count, Instruments.Group(group));

    private static void Record(Histogram<double> histogram, TimeSpan duration, string group) =>
        histogram.Record(duration.TotalSeconds, Instruments.Group(group));
}
