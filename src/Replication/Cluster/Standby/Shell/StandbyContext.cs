using System.Collections.Concurrent;
using Replication.Diagnostics;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>The background jobs of a standby agent, in the order in which the status lists their problems.</summary>
internal enum StandbyJob
{
    Pairing,
    Heartbeat,
    Switchover,
    Failover,
    Arbiter,
    Coverage,
    Expiry,
}

/// <summary>The record, the clock and the loops that the parts of a standby agent share. Thread-safe.</summary>
internal sealed class StandbyContext(IStandbyNode node, StandbySettings? settings)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>The delay of a loop that has nothing to do until the record changes.</summary>
    public static readonly TimeSpan Idle = TimeSpan.FromHours(1);

    private const int MaxAttempts = 5;

    private static readonly TimeSpan TimePerGroup = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<StandbyJob, string> _problems = new(1, 0);
    private readonly Lock _gate = new();
    private StandbyRecord? _record;
    private long _random = node.Environment.Entropy;
    private long _wakes;
    private Instant _warnAt;

    public IStandbyNode Node => node;

    public StandbySettings? Settings => settings;

    public LinkEnvironment Environment => node.Environment;

    public Guid ClusterId => Environment.ClusterId;

    /// <summary>Gets the cluster's name; null if it has none.</summary>
    public string? ClusterName { get; init; }

    public Instant Now => node.Catalog.Now;

    public bool IsLeader => node.Catalog.Status.Raft.Role == RaftRole.Leader;

    /// <summary>Gets how long a look at all groups may take on a busy machine.</summary>
    public TimeSpan ScanTime => TimePerGroup * node.Stores.Sum(store => store.Partitions ?? 1);

    /// <summary>Gets the record that the guard has.</summary>
    public StandbyRecord Record => Volatile.Read(ref _record) ?? StandbyRecord.None;

    /// <summary>Gets the signal of a new record.</summary>
    public PublishSignal Changed { get; } = new();

    /// <summary>Gets the signal of a new record or a <see cref="Wake"/>.</summary>
    public PublishSignal Woken { get; } = new();

    /// <summary>Gets whether the settings have yet to pair the cluster.</summary>
    public bool IsPairing => settings is not null && Record is { Peer: null, IsDeleted: false };

    public IEnumerable<string> Problems => Enum.GetValues<StandbyJob>().Select(ProblemOf).OfType<string>();

    public string? ProblemOf(StandbyJob job) => _problems.GetValueOrDefault(job);

    /// <summary>Passes the node's record to the guard. Call it whenever that may have changed. Never blocks.</summary>
    public StandbyRecord Refresh()
    {
        StandbyRecord next = node.Record ?? StandbyRecord.None;
        StandbyRecord? old;
        lock (_gate)
        {
            old = _record;
            if (next.Version <= old?.Version)
            {
                return old;
            }

            if (next.Pair != old?.Pair)
            {
                Environment.Cluster.DropLease();
            }

            Environment.Cluster.Role = next.Pair != 0 ? next.ToRole() : settings?.UndecidedRole;
            Volatile.Write(ref _record, next);
        }

        if (next.IsPaired && (next.Role, next.Epoch, true) != (old?.Role, old?.Epoch, old?.IsPaired))
        {
            Environment.Logger.ClusterRoleIs(next.Role.ToString(), next.Epoch);
        }

        if (next.Terms.Id != (old?.Terms.Id ?? 0))
        {
            Environment.Logger.ClusterArbiterIs(next.Terms.Arbiter?.Cluster.ToString() ?? "none");
        }

        Changed.Raise();
        Wake();
        return next;
    }

    /// <summary>Runs the loops that act on news before their time.</summary>
    public void Wake()
    {
        Interlocked.Increment(ref _wakes);
        Woken.Raise();
    }

    public async ValueTask<StandbyRecord> ReadAsync(CancellationToken cancellationToken)
    {
        await node.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        return Refresh();
    }

    /// <summary>Replaces the record that a new one was derived from. Returns false if that is no longer current.
    /// </summary>
    public async ValueTask<bool> TrySetAsync(StandbyRecord next, CancellationToken cancellationToken)
    {
        bool isSet = await node.TrySetAsync(next with { Version = next.Version + 1 }, cancellationToken)
            .ConfigureAwait(false);
        Refresh();
        return isSet;
    }

    /// <summary>Applies a decision, again if another change came first. The same instance means no change.</summary>
    public async ValueTask<StandbyRecord> ChangeAsync(
        Func<StandbyRecord, StandbyRecord> decide, CancellationToken cancellationToken)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            StandbyRecord current = Record;
            StandbyRecord next = decide(current);
            if (ReferenceEquals(next, current) || await TrySetAsync(next, cancellationToken).ConfigureAwait(false))
            {
                return Record;
            }
        }

        throw StandbyChecks.Changed();
    }

    public long NextRandom() => HistorySegments.IdOf(Interlocked.Increment(ref _random), Environment.Entropy);

    /// <summary>Gets the pause between two looks at all groups, which is at most <see cref="Interval"/>.</summary>
    /// <remarks>Both a look and the change that it waits for take longer with more groups. With a fixed pause, the
    /// total would be quadratic.</remarks>
    public TimeSpan Paced(TimeSpan least) => new(Math.Clamp(ScanTime.Ticks / 4, least.Ticks, Interval.Ticks));

    public Task DelayAsync(TimeSpan delay, CancellationToken cancellationToken) =>
        node.Catalog.DelayAsync(delay, cancellationToken);

    /// <summary>Waits for a task for at most some time, and returns whether it has ended.</summary>
    public async Task<bool> WaitAsync(Task task, TimeSpan timeout, CancellationToken cancellationToken)
    {
        for (Instant end = Now + timeout; !task.IsCompleted && end - Now is { Ticks: > 0 } left;)
        {
            await node.Catalog.WaitAsync(task, left, cancellationToken).ConfigureAwait(false);
        }

        return task.IsCompleted;
    }

    public void SetProblem(StandbyJob job, string? problem)
    {
        if (problem is null)
        {
            _problems.TryRemove(job, out _);
        }
        else
        {
            _problems[job] = problem;
        }
    }

    /// <summary>Runs a job again after the delay that it returns, or as soon as the record changes.</summary>
    /// <param name="job">The job.</param>
    /// <param name="kind">Under which name the status shows its failure; null if that does not matter.</param>
    /// <param name="isWoken">Whether <see cref="Wake"/> also ends the delay.</param>
    /// <param name="stop">Ends the loop.</param>
    public async Task RepeatAsync(
        Func<StandbyRecord, CancellationToken, Task<TimeSpan>> job,
        StandbyJob? kind,
        bool isWoken,
        CancellationToken stop)
    {
        try
        {
            while (true)
            {
                stop.ThrowIfCancellationRequested();
                node.Catalog.ThrowIfStopped();
                (StandbyRecord record, long wakes) = (Refresh(), Volatile.Read(ref _wakes));
                Instant start = Now;
                Instant next = start + await RunOnceAsync(job, record, kind, stop).ConfigureAwait(false);
                if (isWoken || kind == StandbyJob.Heartbeat)
                {
                    // These go over all groups. On a busy machine, they must leave time for the groups' own work.
                    next = Instant.Max(next, Now + new TimeSpan(Math.Min((Now - start).Ticks, ScanTime.Ticks)));
                }

                PublishSignal signal = isWoken ? Woken : Changed;
                for (Task raised = signal.Next();
                    Record.Version == record.Version && (!isWoken || Volatile.Read(ref _wakes) == wakes)
                    && next - Now is { Ticks: > 0 } left;
                    raised = signal.Next())
                {
                    await node.Catalog.WaitAsync(raised, left, stop).ConfigureAwait(false);
                }
            }
        }
        catch (Exception error) when (
            error is OperationCanceledException or ObjectDisposedException or ReplicationException)
        {
            // The node has stopped.
        }
    }

    /// <summary>Logs a failure, unless one was logged a moment ago.</summary>
    public void Warn(string problem)
    {
        if (Now >= _warnAt)
        {
            _warnAt = Now + WarningInterval;
            Environment.Logger.StandbyFails(problem);
        }
    }

    private async Task<TimeSpan> RunOnceAsync(
        Func<StandbyRecord, CancellationToken, Task<TimeSpan>> job,
        StandbyRecord record,
        StandbyJob? kind,
        CancellationToken stop)
    {
        (TimeSpan delay, string? problem) = (Interval / 4, null);
        Instant start = Now;
        try
        {
            delay = await job(record, stop).ConfigureAwait(false);
        }
        catch (Exception error) when (!stop.IsCancellationRequested)
        {
            // Every job resumes after any failure. An election is no fault of the pair.
            node.Catalog.ThrowIfStopped();
            problem = error is QuorumUnavailableException || kind is null ? null : error.Message;
        }

        if (kind is { } shown)
        {
            SetProblem(shown, problem);
        }

        if (problem is not null)
        {
            Warn(problem);
        }

        // A slow round does not delay the next.
        return delay - (Now - start) is var rest && rest > delay / 4 ? rest : delay / 4;
    }
}
