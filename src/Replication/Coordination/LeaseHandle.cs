using Replication.Kv;

namespace Replication.Coordination;

/// <summary>A lease that renews itself. Disposing it revokes the lease, which deletes its keys. Thread-safe.</summary>
public sealed class LeaseHandle : IAsyncDisposable
{
    // The rest of the time to live is a margin for clock drift and late timers.
    private const double TrustedShare = 0.9;
    private const int MaxSlowGrants = 3;
    private static readonly TimeSpan RevokeTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MinAttemptTimeout = TimeSpan.FromMilliseconds(500);

    private readonly IKeyValueStore _store;
    private readonly TimeProvider _time;
    private readonly TimeSpan _validity;
    private readonly TimeSpan _interval;
    private readonly Task _renewing;
    private readonly Lazy<Task<bool>> _revoked;

    // Never disposed, so that Lost stays usable. Canceling it frees its timer.
    private readonly CancellationTokenSource _lost;

    // When the last acknowledged grant or keep-alive was sent. The store started its own timer later than that.
    private long _sentAt;

    private LeaseHandle(IKeyValueStore store, LeaseInfo lease, long sentAt, TimeProvider time)
    {
        (_store, Id, Ttl, _sentAt, _time) = (store, lease.Id, lease.Ttl, sentAt, time);

        // Timers are limited to 49 days.
        TimeSpan span = TimeSpan.FromDays(30) is var longest && Ttl > longest ? longest : Ttl;
        (_validity, _interval) = (span * TrustedShare, span / 4);
        _lost = new CancellationTokenSource(Remaining(_validity), time);
        _revoked = new(RevokeOnceAsync);
        _renewing = RenewAsync(_lost.Token);
    }

    /// <summary>Gets the id with which puts attach keys to the lease.</summary>
    public long Id { get; }

    /// <summary>Gets the time to live.</summary>
    public TimeSpan Ttl { get; }

    /// <summary>Gets a token that is canceled when the lease is gone, may be about to expire, or is disposed.</summary>
    /// <remarks>That is at the latest 90% of the time to live after the last acknowledged keep-alive was sent. Reading
    /// this property also checks the clock, because timers fire late after a pause.</remarks>
    public CancellationToken Lost
    {
        get
        {
            if (Remaining(_validity) == TimeSpan.Zero)
            {
                MarkLost();
            }

            return _lost.Token;
        }
    }

    /// <summary>Cancels <see cref="Lost"/>, and tries for up to 5 s to revoke the lease.</summary>
    /// <returns>Whether the lease is known to be gone. Otherwise it expires by itself.</returns>
    public Task<bool> RevokeAsync() => _revoked.Value;

    /// <inheritdoc cref="RevokeAsync" path="/summary"/>
    public ValueTask DisposeAsync() => new(RevokeAsync());

    /// <summary>Does the same as <see cref="CoordinationExtensions.OpenLeaseAsync"/>, with another clock.</summary>
    public static async Task<LeaseHandle> OpenAsync(
        IKeyValueStore store, TimeSpan ttl, TimeProvider time, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(time);
        ArgumentNullException.ThrowIfNull(store);
        for (int attempt = 1; ; attempt++)
        {
            long sentAt = time.GetTimestamp();
            LeaseInfo lease = await store.GrantLeaseAsync(ttl, cancellationToken).ConfigureAwait(false);

            // A grant that waited for an election leaves too little time to renew it.
            if (time.GetElapsedTime(sentAt) < ttl / 2 || attempt == MaxSlowGrants)
            {
                return new LeaseHandle(store, lease, sentAt, time);
            }
        }
    }

    /// <summary>Cancels the token at once. The application's callbacks run on the thread pool.</summary>
    internal void MarkLost() => _ = _lost.CancelAsync();

    private TimeSpan Remaining(TimeSpan span) =>
        TimeSpan.FromTicks(Math.Max(0, (span - _time.GetElapsedTime(Volatile.Read(ref _sentAt))).Ticks));

    private async Task RenewAsync(CancellationToken lost)
    {
        while (true)
        {
            await Task.Delay(Remaining(_interval), _time, lost).ConfigureAwait(false);
            Backoff backoff = new(time: _time);
            while (!await TryRenewAsync(lost).ConfigureAwait(false))
            {
                await backoff.DelayAsync(lost).ConfigureAwait(false);
            }
        }
    }

    private async Task<bool> TryRenewAsync(CancellationToken lost)
    {
        // A call to a failed leader must not use up the whole time to live.
        using CancellationTokenSource timeout =
            new(_interval > MinAttemptTimeout ? _interval : MinAttemptTimeout, _time);
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(lost, timeout.Token);
        long sentAt = _time.GetTimestamp();
        try
        {
            if (await _store.KeepAliveAsync(Id, attempt.Token).ConfigureAwait(false) is null)
            {
                MarkLost();
                return false;
            }
        }
        catch (Exception)
        {
            // An error that lasts is reported through Lost.
            return false;
        }

        Volatile.Write(ref _sentAt, sentAt);
        _lost.CancelAfter(Remaining(_validity));
        return true;
    }

    private async Task<bool> RevokeOnceAsync()
    {
        MarkLost();
        await _renewing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using CancellationTokenSource timeout = new(RevokeTimeout, _time);
        Task revoke =
            Backoff.RetryAsync(() => _store.RevokeLeaseAsync(Id, timeout.Token).AsTask(), default, timeout.Token);
        await revoke.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return revoke.IsCompletedSuccessfully;
    }
}
