using Replication.Groups.Shell;
using Replication.Raft.Primitives;

namespace Replication.Kv.Shell;

/// <summary>Ends the waits of one watch at their deadlines or on cancellation, and sometimes earlier. A timer and a
/// registration for each wait would cost as much as delivering a change.</summary>
internal sealed class WatchAlarm : IDisposable
{
    private readonly GroupClient _group;
    private readonly CancellationToken _cancellation;
    private readonly CancellationTokenRegistration _registration;
    private readonly Timer _timer;
    private TaskCompletionSource? _wait;
    private Instant _dueAt = Instant.Never;
    private bool _hasRung;

    public WatchAlarm(GroupClient group, CancellationToken cancellationToken)
    {
        (_group, _cancellation) = (group, cancellationToken);
        _timer = new Timer(_ => Ring());
        _registration = cancellationToken.Register(Ring);
    }

    /// <summary>Replaces the previous wait, which must have ended.</summary>
    public void Set(TaskCompletionSource wait, Instant deadline)
    {
        // Either Ring sees this wait, or the checks below see its cause.
        Interlocked.Exchange(ref _wait, wait);
        if (_cancellation.IsCancellationRequested)
        {
            wait.TrySetResult();
        }

        if (Interlocked.Exchange(ref _hasRung, false))
        {
            _dueAt = Instant.Never;
        }

        if (deadline < _dueAt)
        {
            _dueAt = deadline;
            _timer.Change((long)Math.Max(0, (deadline - _group.Now).TotalMilliseconds) + 1, Timeout.Infinite);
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
        Volatile.Read(ref _wait)?.TrySetResult();
    }
}
