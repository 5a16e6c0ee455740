namespace Replication;

/// <summary>The state of one retry loop, with the delays of a <see cref="RetrySchedule"/>. Not thread-safe.</summary>
internal sealed class Backoff(int firstMilliseconds = 20, int maxMilliseconds = 500, TimeProvider? time = null)
{
    // Stopping is brief if it comes from a leader that is being replaced, and final if it comes from this process.
    private const int MaxStoppingRetries = 6;
    private const int MaxAttemptsPerPause = 16;

    private static readonly TimeSpan MaxConflictSpread = TimeSpan.FromSeconds(10);

    private readonly RetrySchedule _schedule =
        new(TimeSpan.FromMilliseconds(firstMilliseconds), TimeSpan.FromMilliseconds(maxMilliseconds));

    private long _retries;
    private int _stopping;

    /// <summary>Tells whether an idempotent call that failed with an error is worth repeating.</summary>
    public bool ShouldRetry(Exception error) => error switch
    {
        WriteFailedException { Outcome: WriteOutcome.Indeterminate } => true,
        WriteFailedException { Reason: RejectReason.Stopping }
            or QuorumUnavailableException { Reason: RejectReason.Stopping } => ++_stopping <= MaxStoppingRetries,
        WriteFailedException failed => failed.Reason is RejectReason.NotLeader or RejectReason.NoQuorum
            or RejectReason.Overloaded or RejectReason.LogFull or RejectReason.TransferInProgress,
        _ => error is ReplicationException { IsSafeToRetry: true }
            or KeyValueStoreException { Error: StoreError.Compacted },
    };

    public Task DelayAsync(CancellationToken cancellationToken) =>
        Task.Delay(_schedule.DelayOf(_retries++), time ?? TimeProvider.System, cancellationToken);

    /// <summary>Draws the pause after a lost race, which also grows with the time that the attempt took.</summary>
    /// <remarks>One contender wins per round trip, and the losers' retries lengthen the round trip. With a fixed limit
    /// on pauses, a crowd would keep the store saturated and hardly shrink.</remarks>
    public TimeSpan NextConflictDelay(TimeSpan attempt)
    {
        long spread = Math.Min(attempt.Ticks * Math.Min(_retries, MaxAttemptsPerPause), MaxConflictSpread.Ticks);
        return _schedule.DelayOf(_retries++) + TimeSpan.FromTicks(Random.Shared.NextInt64(spread));
    }

    /// <summary>Repeats an idempotent call after transient errors. Once <paramref name="giveUp"/> is canceled, the next
    /// error is thrown.</summary>
    public static async Task<T> RetryAsync<T>(
        Func<Task<T>> call, CancellationToken giveUp, CancellationToken cancellationToken)
    {
        for (Backoff backoff = new(); ; await backoff.DelayAsync(cancellationToken).ConfigureAwait(false))
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await call().ConfigureAwait(false);
            }
            catch (ReplicationException error) when (!giveUp.IsCancellationRequested && backoff.ShouldRetry(error))
            {
                continue;
            }
        }
    }
}
