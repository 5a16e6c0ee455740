using Replication.Errors;
using Replication.Kv;
using Replication.Primitives;

namespace Replication;

/// <summary>The delays of one retry loop: exponential, with jitter. Not thread-safe.</summary>
internal sealed class Backoff(int firstMilliseconds = 20, int maxMilliseconds = 500, TimeProvider? time = null)
{
    // Stopping is brief if it comes from a leader that is being replaced, and final if it comes from this process.
    private const int MaxStoppingRetries = 6;

    private int _attempts;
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

    public Task DelayAsync(CancellationToken cancellationToken)
    {
        int limit = Math.Min(maxMilliseconds, firstMilliseconds << _attempts);
        _attempts += limit < maxMilliseconds ? 1 : 0;
        TimeSpan delay = TimeSpan.FromMilliseconds(Random.Shared.Next(limit / 2, limit + 1));
        return Task.Delay(delay, time ?? TimeProvider.System, cancellationToken);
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
