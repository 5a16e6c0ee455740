using Replication.Diagnostics;

namespace Replication.Log.Consuming.Shell;

/// <summary>Logs a handler that runs for longer than the claim timeout, at doubling intervals, or beyond its grace
/// period. Thread-safe.</summary>
internal sealed class HandlerWatch : IDisposable
{
    private readonly Lock _lock = new();
    private readonly string _log;
    private readonly string _consumer;
    private readonly LogConsumerOptions _options;
    private readonly ITimer? _timer;
    private (long Position, long StartedAt, TimeSpan WarnAfter)? _running;

    public HandlerWatch(string log, string consumer, LogConsumerOptions options)
    {
        (_log, _consumer, _options) = (log, consumer, options);
        TimeSpan period = options.ClaimTimeout / 4;
        _timer = options.Logger is null ? null : options.Time.CreateTimer(_ => Check(), null, period, period);
    }

    public void Begin(long position)
    {
        long now = _options.Time.GetTimestamp();
        lock (_lock)
        {
            _running = (position, now, _options.ClaimTimeout);
        }
    }

    public void End()
    {
        lock (_lock)
        {
            _running = null;
        }
    }

    public void OnGraceEnded()
    {
        lock (_lock)
        {
            if (_running is { } call && _options.ShutdownGracePeriod > TimeSpan.Zero)
            {
                _options.Logger?.HandlerCancelled(_consumer, _log, call.Position);
            }
        }
    }

    public void Dispose() => _timer?.Dispose();

    private void Check()
    {
        long now = _options.Time.GetTimestamp();
        lock (_lock)
        {
            if (_running is { } call && _options.Time.GetElapsedTime(call.StartedAt, now) is var elapsed
                && elapsed >= call.WarnAfter)
            {
                _running = call with { WarnAfter = 2 * elapsed };
                _options.Logger?.HandlerSlow(_consumer, _log, call.Position, elapsed.TotalSeconds);
            }
        }
    }
}
