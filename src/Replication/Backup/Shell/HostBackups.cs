using Microsoft.Extensions.Logging;
using Replication.Backup.Scheduling;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Runtime;

namespace Replication.Backup.Shell;

/// <summary>Steps a host's <see cref="BackupScheduler"/> on a timer, and cancels its work when leadership moves.
/// </summary>
internal sealed class HostBackups : IAsyncDisposable
{
    private static readonly TimeSpan LeaderCheckInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private readonly IScheduledNode _node;
    private readonly IBackupStorage _storage;
    private readonly TimeProvider _time;
    private readonly TimeSpan _takeoverDelay;
    private readonly BackupScheduler _scheduler;
    private readonly CancellationTokenSource _stop;
    private readonly Task _running;

    /// <summary>Opens the storage and starts the schedule.</summary>
    public HostBackups(ReplicaHostDefinition definition, IScheduledNode node, HostRuntime runtime)
    {
        BackupScheduleOptions options = definition.Options.Backup;
        ILogger logger = definition.LoggerFactory.CreateLogger("Replication");
        (_node, _storage, _time) = (node, options.OpenStorage(), definition.TimeProvider);
        _scheduler = new(node, _storage, options, _time, logger)
        {
            Losses = new(definition.Directory.View, options.To!) { Failed = definition.Directory.Failed },
        };

        // By then, a leader that was cut off has stepped down and cancelled its backup.
        _takeoverDelay = definition.Options.ElectionTimeoutMax + LeaderCheckInterval;
        logger.ScheduleStarted(options.Interval, _storage, options.Keep);
        runtime.Metrics.Observe<double>(
            MetricNames.BackupAge, "s", "The time since the last good scheduled backup; absent if none is known.",
            () => Status.Age is { } age ? [new(age.TotalSeconds)] : []);
        runtime.Metrics.Observe<double>(
            MetricNames.BackupAgeLimit, "s", "The age beyond which a backup is overdue.",
            () => Status is { IsLeftToPrimary: false } status ? [new(status.AgeLimit.TotalSeconds)] : []);
        runtime.Metrics.Observe<long>(
            MetricNames.BackupFailing, null, "1 if the last attempt to back up, prune or list failed, or if backups "
            + "have vanished.", () => [new(Status is { Error: null, LostBackup: 0 } ? 0 : 1)]);
        runtime.Metrics.Observe<long>(
            MetricNames.BackupSeparateLineage, null, "1 if another lineage owns the backup location.",
            () => [new(Status.IsSeparateLineage ? 1 : 0)]);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(runtime.Faulted);
        CancellationToken stop = _stop.Token;
        _running = Task.Run(() => RunAsync(stop), CancellationToken.None);
    }

    public BackupScheduleStatus Status => _scheduler.Status;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);

        // A storage that hangs must not delay the stop. What it leaves behind is pruned later, as after a crash.
        await _running.WaitAsync(StopTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private async Task RunAsync(CancellationToken stop)
    {
        using var connection = _storage as IDisposable;
        while (!stop.IsCancellationRequested)
        {
            bool isLeader = _node.IsLeader;
            using var role = CancellationTokenSource.CreateLinkedTokenSource(stop);
            Task steps = StepAsync(isLeader, role.Token);
            while (_node.IsLeader == isLeader && await DelayAsync(LeaderCheckInterval, stop).ConfigureAwait(false))
            {
                // The steps run meanwhile.
            }

            await role.CancelAsync().ConfigureAwait(false);
            await steps.ConfigureAwait(false);
        }
    }

    private async Task StepAsync(bool isLeader, CancellationToken token)
    {
        TimeSpan delay = isLeader ? _takeoverDelay : TimeSpan.Zero;
        while (await DelayAsync(delay, token).ConfigureAwait(false))
        {
            delay = await _scheduler.StepAsync(isLeader, token).ConfigureAwait(false);
        }
    }

    private async Task<bool> DelayAsync(TimeSpan delay, CancellationToken token)
    {
        await Task.Delay(delay, _time, token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        return !token.IsCancellationRequested;
    }
}
