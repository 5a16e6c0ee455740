using Replication.Groups.Shell;
using Replication.Raft.Primitives;

namespace Replication.Kv.Watching;

/// <summary>Ends the waits of one watch on a wake-up, at their deadlines or on cancellation, and sometimes earlier.
/// A timer and a registration for each wait would cost as much as delivering a change.</summary>
internal sealed class WatchAlarm : IDisposable
{
    private readonly GroupClient _group;
    private readonly Lock _gate = new();
    private readonly CancellationTokenRegistration _registration;
    private readonly Timer _timer;
    private TaskCompletionSource? _wait;
    private Instant _dueAt = Instant.Never;
    private bool _hasRung;
    private bool _isWoken;

    public WatchAlarm(GroupClient group, CancellationToken cancellationToken)
    {
        _group = group;
        _timer = new Timer(_ => Ring());
        _registration = cancellationToken.Register(Wake);
    }

    /// <summary>Ends the current wait, or else the next one.</summary>
    public void Wake()
    {
        TaskCompletionSource? wait;
        lock (_gate)
        {
            (wait, _isWoken, _wait) = (_wait, _wait is null, null);
        }

        wait?.SetResult();
    }

    /// <summary>Starts a wait. The previous one must have ended.</summary>
    public Task WaitAsync(Instant deadline)
    {
        if (Interlocked.Exchange(ref _hasRung, false))
        {
            _dueAt = Instant.Never;
        }

        if (deadline < _dueAt)
        {
            _dueAt = deadline;
            _timer.Change((long)Math.Max(0, (deadline - _group.Now).TotalMilliseconds) + 1, Timeout.Infinite);
        }

        lock (_gate)
        {
            _wait = _isWoken ? null : new(TaskCreationOptions.RunContinuationsAsynchronously);
            _isWoken = false;
            return _wait?.Task ?? Task.CompletedTask;
        }
    }

    public void Dispose()
    {
        _registration.Dispose();
        _timer.Dispose();
    }

    private void Ring()
    {
        Interlocked.Exchange(ref _hasRung, true);
        Wake();
    }
}
