namespace Replication.Grpc.Calls;

/// <summary>Cancels a unary attempt at its timeout. While its request or response makes progress, the attempt goes on
/// until <see cref="CallLimits.MaxTime"/>, because another one would start from the first byte.</summary>
internal sealed class AttemptTimer : CancellationTokenSource
{
    /// <summary>How often an attempt is checked after its timeout.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    private readonly CallAttempt _attempt;
    private readonly TimeProvider _time;
    private readonly TimeSpan _maxTime;
    private readonly long _start;
    private readonly ITimer? _timer;

    public AttemptTimer(CallAttempt attempt, CallLimits limits, TimeProvider time)
    {
        (_attempt, _time, _maxTime, _start) = (attempt, time, limits.MaxTime, time.GetTimestamp());
        if (limits.Timeout is { } timeout)
        {
            _timer = time.CreateTimer(
                static self => ((AttemptTimer)self!).Check(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            _timer.Change(timeout, Timeout.InfiniteTimeSpan);
        }
    }

    protected override void Dispose(bool disposing)
    {
        _timer?.Dispose();
        base.Dispose(disposing);
    }

    private void Check()
    {
        try
        {
            TimeSpan left = _maxTime - _time.GetElapsedTime(_start);
            if (left > TimeSpan.Zero && _attempt.MakesProgress)
            {
                _timer!.Change(left < CheckInterval ? left : CheckInterval, Timeout.InfiniteTimeSpan);
            }
            else
            {
                Cancel();
            }
        }
        catch (ObjectDisposedException)
        {
            // The attempt has just ended.
        }
    }
}
