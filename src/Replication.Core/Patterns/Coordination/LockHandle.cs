using Replication.Patterns.Coordination;

namespace Replication;

/// <summary>A held lock, or the leadership of an election. Dispose it to release or resign. Thread-safe.</summary>
/// <remarks>A paused process can lose the lock before it notices. Protect writes to the same store with
/// <see cref="Guard"/>, and other resources with <see cref="FencingToken"/>.</remarks>
public sealed class LockHandle : IAsyncDisposable
{
    private readonly LeaseHandle _lease;
    private readonly Task _monitoring;

    internal LockHandle(LockQueue queue, LockQueue.State state, LeaseHandle lease)
    {
        (_lease, Key, FencingToken) = (lease, state.Entries[0].KeyAsString(), state.Leader!.FencingToken);
        Guard = new(TxnTarget.CreateRevision, Key, TxnComparison.Equal, FencingToken.Revision, default)
        {
            LockStore = queue.Store.Name,
        };
        _monitoring = MonitorAsync(queue, state, lease.Lost);
    }

    /// <summary>Gets the holder's key, which is never used again. Deleting it breaks the lock.</summary>
    public string Key { get; }

    /// <summary>Gets the holder's lease. Keys that are attached to it are deleted on release.</summary>
    public long LeaseId => _lease.Id;

    /// <summary>Gets a token that is greater than that of every earlier holder.</summary>
    public FencingToken FencingToken { get; }

    /// <summary>Gets a transaction condition that holds only while this handle has the lock. Collections and
    /// inboxes take it in <c>WithGuard</c>.</summary>
    public TxnCondition Guard { get; }

    /// <summary>Gets a token that is canceled when the lock is released, broken, or may be about to expire.</summary>
    /// <inheritdoc cref="LeaseHandle.Lost" path="/remarks"/>
    public CancellationToken Lost => _lease.Lost;

    internal LeaseHandle Lease => _lease;

    /// <summary>Cancels <see cref="Lost"/>, and tries for up to 5 s to release the lock.</summary>
    /// <returns>Whether the lock is known to be released. Otherwise it expires by itself.</returns>
    public async Task<bool> ReleaseAsync()
    {
        bool isReleased = await _lease.RevokeAsync().ConfigureAwait(false);
        await _monitoring.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return isReleased;
    }

    /// <inheritdoc cref="ReleaseAsync" path="/summary"/>
    public ValueTask DisposeAsync() => new(ReleaseAsync());

    private async Task MonitorAsync(LockQueue queue, LockQueue.State state, CancellationToken lost)
    {
        try
        {
            // A new epoch also ends the lock, because a later holder may have existed in the abandoned history.
            while (state.Leader?.FencingToken == FencingToken)
            {
                await queue.WaitForChangeAsync(KeyRange.Key(Key), state.Position, lost).ConfigureAwait(false);
                state = await queue.ReadFrontWithRetryAsync(lost).ConfigureAwait(false);
            }
        }
        finally
        {
            _lease.MarkLost();
        }
    }
}
