using System.Diagnostics;
using System.Diagnostics.Metrics;
using Replication.Diagnostics;
using Replication.Kv.History;
using Replication.Patterns.Queues;
using Replication.Raft.Primitives;

namespace Replication.Runtime;

/// <summary>Measures the outboxes and queues of the primary stores that this node leads, whether or not any relay or
/// handler runs. Thread-safe.</summary>
/// <remarks>It samples in the background, because gauges and reports must not wait for the disk.</remarks>
internal sealed class OutboxMonitor(Func<IEnumerable<HostedGroup>> groups, TimeProvider time) : IAsyncDisposable
{
    // A round is followed by a pause of this many times its length, so large backlogs cost at most 2% of a core.
    private const int PauseFactor = 50;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxPause = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _sampling = new();
    private volatile Dictionary<string, StoreSample> _samples = [];
    private Task _running = Task.CompletedTask;

    public void Start(ReplicationMetrics metrics)
    {
        metrics.Observe(
            MetricNames.OutboxBacklog, "{event}", "Leader: a store's outbox events that no relay has sent yet.",
            () => Measure(sample => sample.Logs.Sum(log => log.Events)));
        metrics.Observe(
            MetricNames.OutboxOldestAge, "s", "Leader: the age of a store's oldest unsent outbox event.",
            () => Measure(sample => sample.Logs.Select(sample.AgeOf).DefaultIfEmpty().Max().TotalSeconds));
        metrics.Observe(
            MetricNames.QueueBacklog, "{message}", "Leader: a queue's due messages that no handler has.",
            () => MeasureQueues((queue, _) => queue.Backlog));
        metrics.Observe(
            MetricNames.QueueOldestAge, "s", "Leader: how long the oldest of a queue's backlog has been due.",
            () => MeasureQueues((queue, at) => queue.OldestAgeAt(at).TotalSeconds));
        metrics.Observe(
            MetricNames.QueueDead, "{message}", "Leader: a queue's dead messages.",
            () => MeasureQueues((queue, _) => queue.Dead));
        _running = RunAsync(_stop.Token);
    }

    /// <summary>Gets the last sample of a store; null unless this node leads it.</summary>
    public StoreSample? Find(HostedGroup group) =>
        HeadOf(group) is null ? null : _samples.GetValueOrDefault(group.Name);

    /// <summary>Samples all stores now. One that has not changed is not read again.</summary>
    public void Sample(CancellationToken stop = default)
    {
        lock (_sampling)
        {
            Dictionary<string, StoreSample> samples = [];
            foreach (HostedGroup group in groups())
            {
                try
                {
                    if (HeadOf(group) is { } head)
                    {
                        StoreSample? last = _samples.GetValueOrDefault(group.Name);
                        samples[group.Name] = WithQueues(Read(group, head, last, stop), group, last, stop);
                    }
                }
                catch (Exception error) when (error is ReplicationException or ObjectDisposedException or IOException)
                {
                    // The replica is moving, damaged or deleted, which other metrics show.
                }
            }

            _samples = samples;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // A standby's rows are the primary's backlog, and no relay sends them here.
    private static StoreHead? HeadOf(HostedGroup group) =>
        group.Store?.Replica.Head is { IsPrimary: true } head && group.Client.Status.Raft.Role == RaftRole.Leader
            ? head
            : null;

    // A delayed message joins the backlog without a write.
    private static StoreSample WithQueues(
        StoreSample next, HostedGroup group, StoreSample? last, CancellationToken stop) => next with
        {
            Queues = last?.HistoryId == next.HistoryId && last.Revision == next.Revision
                && !Array.Exists(last.Queues, queue => queue.NextDue <= next.At)
                    ? last.Queues
                    : StoredQueues.Read(group.Store!.Replica, next.At, stop),
        };

    private StoreSample Read(HostedGroup group, StoreHead head, StoreSample? last, CancellationToken stop)
    {
        OutboxBacklog[] known = last?.HistoryId == head.HistoryId ? last.Logs : [];
        OutboxBacklog[] logs = last?.HistoryId == head.HistoryId && last.Revision == head.Revision
            ? known
            : Array.ConvertAll(OutboxBacklog.Read(group.Store!.Replica, stop), KeepAge);
        return new(head.HistoryId, head.Revision, time.GetUtcNow().ToUnixTimeMilliseconds(), logs)
        {
            Jobs = last?.HistoryId == head.HistoryId && last.Revision == head.Revision
                ? last.Jobs
                : StoredJob.Read(group.Store!.Replica, stop),
        };

        // An event must not get younger when the history is trimmed.
        OutboxBacklog KeepAge(OutboxBacklog log) =>
            Array.Find(known, old => old.Revision == log.Revision) is { } old ? log with { Since = old.Since } : log;
    }

    private async Task RunAsync(CancellationToken stop)
    {
        for (TimeSpan pause = Interval; ;)
        {
            await Task.Delay(pause, stop).ConfigureAwait(false);
            long start = Stopwatch.GetTimestamp();
            Sample(stop);
            TimeSpan spent = Stopwatch.GetElapsedTime(start);
            pause = new(Math.Clamp(spent.Ticks * PauseFactor, Interval.Ticks, MaxPause.Ticks));
        }
    }

    private IEnumerable<Measurement<T>> Measure<T>(Func<StoreSample, T> read)
        where T : struct =>
        from hosted in groups()
        let sample = Find(hosted)
        where sample is not null
        select new Measurement<T>(read(sample), Instruments.Group(hosted.Name));

    private IEnumerable<Measurement<T>> MeasureQueues<T>(Func<QueueSummary, long, T> read)
        where T : struct =>
        from hosted in groups()
        let sample = Find(hosted)
        from queue in sample?.Queues ?? []
        select new Measurement<T>(
            read(queue, sample.At), Instruments.Group(hosted.Name), new(MetricNames.QueueName, queue.Name));

    /// <summary>The backlogs of one store at a revision, and at a time in Unix milliseconds.</summary>
    public sealed record StoreSample(long HistoryId, long Revision, long At, OutboxBacklog[] Logs)
    {
        public StoredJob[] Jobs { get; init; } = [];

        public TimeSpan AgeOf(OutboxBacklog log) => TimeSpan.FromMilliseconds(Math.Max(0, At - log.Since));

        public QueueSummary[] Queues { get; init; } = [];
    }
}
