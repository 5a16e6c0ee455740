using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Replication.Patterns.Scheduling;
using Replication.Stores;

namespace Replication;

/// <summary>When a job runs.</summary>
internal enum JobKind
{
    /// <summary>Whenever its instance gets the lock.</summary>
    Singleton,

    /// <summary>Until the store records its first success.</summary>
    Seed,

    /// <summary>At the times of a <see cref="ScheduleRunner"/>.</summary>
    Scheduled,
}

/// <summary>The work of a job, which gets the partition that has its lock.</summary>
internal delegate Task JobWork(IKeyValueStore partition, LockHandle held, CancellationToken token);

/// <summary>Runs work while it holds a lock, and competes for the lock again after any failure.</summary>
/// <remarks>A failure must not stop the host: each embedded node would take over and stop in turn.</remarks>
internal sealed class SingletonJobService(
    IServiceProvider services, HelperSource<PartitionedStore> store, string name, JobKind kind, JobWork work,
    ILogger logger)
    : HostedWork(services)
{
    /// <summary>How long a stop waits for the record of finished work, which would otherwise run again.</summary>
    public static readonly TimeSpan MarkGrace = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StopPatience = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan SchedulePause = TimeSpan.FromMilliseconds(50);
    private static readonly RetrySchedule Pauses = new(TimeSpan.FromMilliseconds(500), MaxPause);

    /// <summary>Gets whether the store records the first success, after which no instance runs the work.</summary>
    public bool RunsOnce => kind == JobKind.Seed;

    public string Name => name;

    private string DoneKey => RecordKeyOf(name, JobKind.Seed)!;

    /// <summary>Gets the keys of a job's lock, and of what the store records of it.</summary>
    public static string[] PrefixesOf(string name, JobKind kind) =>
        [$"{LibraryKeys.Locks}/job:{name}/", .. RecordKeyOf(name, kind) is { } key ? [key] : (string[])[]];

    protected override Task WorkAsync(CancellationToken stop) => store.Turns.RunAsync(store.Name, RunAsync, stop);

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        for (int failures = 0; !stoppingToken.IsCancellationRequested; failures++)
        {
            long start = Stopwatch.GetTimestamp();
            TimeSpan? pause = null;
            try
            {
                if (await IsDoneAsync(stoppingToken).ConfigureAwait(false)
                    || await store.CallAsync(whole => TakeTurnAsync(whole, stoppingToken), stoppingToken)
                        .ConfigureAwait(false))
                {
                    return;
                }

                // A schedule has only lost its lock, as it does whenever a test advances its clock.
                pause = kind == JobKind.Scheduled ? SchedulePause : null;
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception error)
            {
                logger.JobFailed(name, store.Name, error);
            }

            failures = Stopwatch.GetElapsedTime(start) > MaxPause ? 0 : failures;
            await Task.Delay(pause ?? Pauses.DelayOf(failures), stoppingToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Tells whether this is a seed that has yet to succeed in this cluster.</summary>
    /// <remarks>A standby cannot run it, and a deploy that starts there would never reach the primary.</remarks>
    public async Task<bool> DelaysReadinessAsync(CancellationToken token)
    {
        try
        {
            return RunsOnce && ExecuteTask is not { IsCompleted: true } && !store.Turns.IsStandby(store.Name)
                && !await HasMarkAsync(token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is ReplicationException or ArgumentException)
        {
            return error is not NotPrimaryException { IsFromStandby: true };
        }
    }

    private static string? RecordKeyOf(string name, JobKind kind) => kind switch
    {
        JobKind.Seed => $"{LibraryKeys.Seeded}/{name}",
        JobKind.Scheduled => ScheduleState.Prefix + name,
        _ => null,
    };

    private async Task<bool> HasMarkAsync(CancellationToken token) =>
        await store.CallAsync(whole => whole.GetBytesAsync(DoneKey, ReadConsistency.Linearizable, token), token)
            .ConfigureAwait(false) is not null;

    private async Task<bool> IsDoneAsync(CancellationToken token)
    {
        return RunsOnce && await Backoff.RetryAsync(() => store.CallAsync(HasDurableMarkAsync, token), default, token)
            .ConfigureAwait(false);

        // An instance that has stopped watching would not run the seed again after a failover that loses the mark.
        async Task<bool> HasDurableMarkAsync(PartitionedStore whole)
        {
            (IKeyValueStore partition, byte[] key) = (whole.PartitionFor(DoneKey), ValueFormats.Encode(DoneKey));
            var read = await partition.GetAsync(key, ReadConsistency.Linearizable, token).ConfigureAwait(false);
            WriteDurability level = read.Found ? partition.Traits.Durability : default;
            await DurabilityBarrier.WaitAsync(partition, level, key, read.Position, token).ConfigureAwait(false);
            return read.Found;
        }
    }

    // Returns whether the work is done for good.
    private async Task<bool> TakeTurnAsync(PartitionedStore whole, CancellationToken stop)
    {
        // The lock guards the job's record, so the two share a partition.
        IKeyValueStore locks = whole.PartitionFor(RecordKeyOf(name, kind) ?? $"job:{name}");
        LockHandle held = await locks.AcquireLockAsync($"job:{name}", cancellationToken: stop).ConfigureAwait(false);
        await using var release = held.ConfigureAwait(false);
        using var turn = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, stop);
        try
        {
            if (await IsDoneAsync(turn.Token).ConfigureAwait(false))
            {
                return true;
            }

            logger.JobStarted(name, held.FencingToken);
            await RunJobAsync(locks, held, turn.Token).ConfigureAwait(false);

            // Work that returns after its cancellation may have left something out.
            turn.Token.ThrowIfCancellationRequested();
            if (RunsOnce)
            {
                using var giveUp = CancellationTokenSource.CreateLinkedTokenSource(held.Lost);
                using CancellationTokenRegistration onStop = stop.Register(() => giveUp.CancelAfter(MarkGrace));
                KeyValueTransaction record =
                    new KeyValueTransaction().If(held.Guard).Then(TxnOperation.Put(DoneKey, $"{held.FencingToken}"));
                TransactionResult result =
                    await locks.TryCommitAsync(record, default, giveUp.Token).ConfigureAwait(false);
                return result.EnsureCommitted().Succeeded;
            }

            // A release would make the other instances repeat the finished work in turn.
            await Task.Delay(Timeout.InfiniteTimeSpan, turn.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is LockLostException lost ? lost.Key == held.Key
            : error is OperationCanceledException && turn.IsCancellationRequested && !stop.IsCancellationRequested)
        {
            // A schedule reports an interrupted run itself. Between runs, nothing is lost.
            if (kind != JobKind.Scheduled)
            {
                logger.JobLostLock(name, store.Name);
            }
        }

        return false;
    }

    private async Task RunJobAsync(IKeyValueStore partition, LockHandle held, CancellationToken token)
    {
        Task running = Task.Run(() => work(partition, held, token), token);
        await running.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await running.WaitAsync(StopPatience, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!running.IsCompleted)
        {
            logger.JobIgnoresCancellation(name, StopPatience.TotalSeconds);
        }

        await running.ConfigureAwait(false);
    }
}
