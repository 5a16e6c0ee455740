using Replication.Kv;

namespace Replication.Coordination;

/// <summary>One caller's wait for a lock.</summary>
/// <param name="queue">The lock.</param>
/// <param name="value">The value of the caller's key.</param>
/// <param name="stopWaiting">Ends the wait for other holders, but no call that could still win a free lock.</param>
/// <param name="giveUp">Ends the retries after transient errors.</param>
internal sealed class LockRequest(
    LockQueue queue, byte[] value, CancellationToken stopWaiting, CancellationToken giveUp)
{
    private static readonly TimeSpan DefaultTtl = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan MinRetryTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxTimer = TimeSpan.FromDays(49);

    public static async Task<LockHandle?> RunAsync(
        LockQueue queue, byte[] value, TimeSpan? ttl, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using CancellationTokenSource stopWaiting = new(), giveUp = new();
        if (timeout != Timeout.InfiniteTimeSpan && timeout <= MaxTimer)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
            stopWaiting.CancelAfter(timeout);
            giveUp.CancelAfter(timeout > MinRetryTime ? timeout : MinRetryTime);
        }

        // Callers that do not wait stay out of a busy queue, where they could keep each other from a free lock.
        if (timeout == TimeSpan.Zero
            && await queue.ReadWithRetryAsync(giveUp.Token, cancellationToken).ConfigureAwait(false)
                is { Entries.Count: > 0 })
        {
            return null;
        }

        LockRequest request = new(queue, value, stopWaiting.Token, giveUp.Token);
        LockHandle? handle;
        do
        {
            handle = await request.TryWithNewLeaseAsync(ttl ?? DefaultTtl, cancellationToken).ConfigureAwait(false);
        }
        while (handle is null && !stopWaiting.IsCancellationRequested);
        return handle;
    }

    /// <summary>Returns null after the timeout, or if the caller lost its lease or key while it waited.</summary>
    private async Task<LockHandle?> TryWithNewLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken)
    {
        LeaseHandle lease = await Backoff.RetryAsync(
            () => LeaseHandle.OpenAsync(queue.Store, ttl, TimeProvider.System, cancellationToken), giveUp,
            cancellationToken).ConfigureAwait(false);
        LockHandle? handle = null;
        try
        {
            using var alive = CancellationTokenSource.CreateLinkedTokenSource(lease.Lost, cancellationToken);
            byte[] key = queue.NewKey();
            await Backoff.RetryAsync(() => EnqueueAsync(key, lease.Id, alive.Token), giveUp, alive.Token)
                .ConfigureAwait(false);
            LockQueue.State? state = await WaitForTurnAsync(key, alive.Token).ConfigureAwait(false);
            handle = state is null || lease.Lost.IsCancellationRequested ? null : new LockHandle(queue, state, lease);
        }
        catch (Exception error)
            when (error is OperationCanceledException or KeyValueStoreException { Error: StoreError.LeaseNotFound })
        {
            cancellationToken.ThrowIfCancellationRequested();
        }
        finally
        {
            if (handle is null)
            {
                // This also keeps an indeterminate put from creating the key later.
                await lease.DisposeAsync().ConfigureAwait(false);
            }
        }

        return handle;
    }

    private async Task<TransactionResult> EnqueueAsync(byte[] key, long leaseId, CancellationToken cancellationToken)
    {
        KeyValueTransaction once =
            new KeyValueTransaction().If(TxnCondition.Absent(key)).Then(TxnOperation.Put(key, value, leaseId: leaseId));
        return (await queue.Store.CommitAsync(once, default, cancellationToken).ConfigureAwait(false))
            .EnsureCommitted();
    }

    private async Task<LockQueue.State?> WaitForTurnAsync(byte[] key, CancellationToken cancellationToken)
    {
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(stopWaiting, cancellationToken);
        while (true)
        {
            LockQueue.State state = await queue.ReadWithRetryAsync(giveUp, cancellationToken).ConfigureAwait(false);
            int place = state.Entries.FindIndex(entry => entry.Key.Span.SequenceEqual(key));
            if (place <= 0)
            {
                return place == 0 ? state : null;
            }

            // Each waiter watches only its predecessor, so a release wakes one waiter.
            await queue.WaitForChangeAsync(KeyRange.Key(state.Entries[place - 1].Key), state.Position, waiting.Token)
                .ConfigureAwait(false);
        }
    }
}
