namespace Replication.Grpc.Peers;

/// <summary>
/// The pause between attempts: doubles up to a limit, drawn from its upper half, so that nodes don't dial in step; can
/// be cut short.
/// </summary>
internal sealed class ReconnectDelay(TimeSpan minimum, TimeSpan maximum, TimeProvider time) : IDisposable
{
    private readonly RetrySchedule _schedule = new(minimum, maximum);
    private readonly SemaphoreSlim _woken = new(0, 1);
    private long _retries;

    /// <summary>Gets the upper bound of the next pause.</summary>
    public TimeSpan Next => _schedule.LimitOf(_retries);

    /// <summary>Starts over with the shortest pause.</summary>
    public void Reset() => _retries = 0;

    /// <summary>Ends the pause under way, or skips the next.</summary>
    public void Wake()
    {
        try
        {
            _woken.Release();
        }
        catch (Exception e) when (e is SemaphoreFullException or ObjectDisposedException)
        {
            // Woken already, or nobody dials any more.
        }
    }

    public void Dispose() => _woken.Dispose();

    /// <summary>Pauses; ends quietly when the token fires.</summary>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource timer = new(_schedule.DelayOf(_retries++), time);
        using CancellationTokenSource either =
            CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellationToken);
        try
        {
            await _woken.WaitAsync(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The pause is over.
        }
    }
}
