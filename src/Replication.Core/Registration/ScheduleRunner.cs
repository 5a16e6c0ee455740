using Microsoft.Extensions.Logging;
using Replication.Patterns.Coordination;
using Replication.Patterns.Scheduling;

namespace Replication;

/// <summary>Runs the occurrences of a scheduled job while this instance has the job's lock.</summary>
internal sealed class ScheduleRunner(
    string name, CronSchedule schedule, Func<DateTimeOffset, LockHandle, CancellationToken, Task> work,
    TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ClockInterval = TimeSpan.FromSeconds(1);

    private readonly byte[] _key = ValueFormats.Encode(ScheduleState.Prefix + name);

    // The lock may come much later, as after a bootstrap, or when a test has already advanced its clock.
    private readonly DateTimeOffset _since = time.GetUtcNow();

    /// <summary>Runs until it is canceled, or the store fails.</summary>
    /// <param name="store">The partition that has the lock and the state.</param>
    /// <param name="held">The lock.</param>
    /// <param name="token">Canceled when the lock is lost or the host stops.</param>
    public async Task RunAsync(IKeyValueStore store, LockHandle held, CancellationToken token)
    {
        while (true)
        {
            byte[]? value = await Backoff.RetryAsync(() => ReadAsync(store, token), default, token)
                .ConfigureAwait(false);
            ScheduleState? stored = value is null ? null : Decode(store, value);
            DateTimeOffset now = time.GetUtcNow();
            ScheduleState state = ScheduleState.Plan(stored, schedule, _since, now);
            if (state.Due <= now)
            {
                state = state.Begin(schedule, now);
                if (await ReplaceAsync(store, value, state, held, token).ConfigureAwait(false))
                {
                    await AttemptAsync(store, state, held, token).ConfigureAwait(false);
                }
            }
            else if (state == stored || await ReplaceAsync(store, value, state, held, token).ConfigureAwait(false))
            {
                await WaitAsync(now, state.Due - now < MaxWait ? state.Due : now + MaxWait, token)
                    .ConfigureAwait(false);
            }
        }
    }

    private async Task<byte[]?> ReadAsync(IKeyValueStore store, CancellationToken token) =>
        await store.GetAsync(_key, ReadConsistency.Linearizable, token).ConfigureAwait(false) is { Found: true } read
            ? read.Value.ToArray()
            : null;

    private ScheduleState Decode(IKeyValueStore store, byte[] value) =>
        ScheduleState.TryRead(value) ?? throw new InvalidDataException(
            $"The value of '{ScheduleState.Prefix}{name}' in store '{store.Name}' is not the state of a scheduled job "
            + "that this release can read. Upgrade this instance, or delete the key to start the schedule again.");

    private async Task AttemptAsync(IKeyValueStore store, ScheduleState begun, LockHandle held, CancellationToken token)
    {
        DateTimeOffset occurrence = schedule.InZone(begun.Last!.Scheduled);
        ScheduleState ended;
        logger.OccurrenceStarted(name, occurrence);
        try
        {
            await work(occurrence, held, token).ConfigureAwait(false);

            // Work that returns after its cancellation may have left something out.
            token.ThrowIfCancellationRequested();
            ended = begun.Succeed(time.GetUtcNow());
        }
        catch (Exception error)
            when (token.IsCancellationRequested || (error is LockLostException lost && lost.Key == held.Key))
        {
            logger.OccurrenceInterrupted(name, occurrence);
            throw;
        }
        catch (Exception error)
        {
            ended = begun.Fail(time.GetUtcNow());
            logger.OccurrenceFailed(name, occurrence, schedule.InZone(ended.Due), error);
        }

        // This needs no lock, because the next holder changes the state before it runs. So finished work is not
        // repeated if the instance stops or loses the lock now.
        using CancellationTokenSource giveUp = new();
        using CancellationTokenRegistration onEnd =
            token.Register(() => giveUp.CancelAfter(SingletonJobService.MarkGrace));
        await ReplaceAsync(store, begun.ToBytes(), ended, held: null, giveUp.Token).ConfigureAwait(false);
    }

    // Returns false if the value is another. A repeated commit may have found its own, which the next read shows.
    private async Task<bool> ReplaceAsync(
        IKeyValueStore store, byte[]? old, ScheduleState state, LockHandle? held, CancellationToken token)
    {
        LockGuards guards = held is null ? LockGuards.None : LockGuards.None.And(held.Guard);
        TxnCondition isUnchanged =
            old is null ? TxnCondition.Absent(_key) : TxnCondition.Value(_key, TxnComparison.Equal, old);
        KeyValueTransaction replace = new KeyValueTransaction().If([isUnchanged, .. guards.Conditions])
            .Then(TxnOperation.Put(_key, state.ToBytes())).Else(guards.Reads);
        TransactionResult result = await Backoff.RetryAsync(CommitAsync, default, token).ConfigureAwait(false);
        guards.ThrowIfLost(result);
        return result.Succeeded;

        async Task<TransactionResult> CommitAsync() =>
            (await store.TryCommitAsync(replace, default, token).ConfigureAwait(false)).EnsureCommitted();
    }

    // Timers can fire early, and do not follow a clock that is set or a machine that sleeps. Only the clock decides.
    private async Task WaitAsync(DateTimeOffset from, DateTimeOffset until, CancellationToken token)
    {
        for (DateTimeOffset now = time.GetUtcNow(); now >= from && now < until; now = time.GetUtcNow())
        {
            TimeSpan step = until - now < ClockInterval ? until - now + TimeSpan.FromMilliseconds(1) : ClockInterval;

            // A fake clock may have been advanced before its timer existed, so a real one runs too.
            using CancellationTokenSource timer = new(step, time);
            using var wake = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, token);
            await Task.Delay(step, wake.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
            token.ThrowIfCancellationRequested();
        }
    }
}
