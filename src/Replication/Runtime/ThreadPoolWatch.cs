using System.Runtime;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;

namespace Replication.Runtime;

/// <summary>Warns when the .NET thread pool does not run queued work.</summary>
/// <param name="logger">Receives the warning.</param>
/// <param name="time">The clock.</param>
/// <param name="queue">Queues a work item.</param>
/// <param name="compilationTime">Gets how long the JIT compiler has run in this process.</param>
internal sealed class ThreadPoolWatch(
    ILogger logger, TimeProvider time, Action<IThreadPoolWorkItem> queue, Func<TimeSpan> compilationTime)
    : IThreadPoolWorkItem
{
    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    // A starved pool adds a thread about every 500 ms, which takes the probe before the backlog in thread-local
    // queues. So the limit must be shorter than that. Counting checks, not time, ignores pauses of the process.
    private const int MissedChecksMax = 3;
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);
    private volatile bool _isQueued;
    private long _checkedAt = time.GetTimestamp();
    private long _queuedAt;
    private TimeSpan _compiledBefore;
    private int _missedChecks;
    private long? _warnedAt;

    public ThreadPoolWatch(ILogger logger)
        : this(
            logger, TimeProvider.System, static item => ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false),
            static () => JitInfo.GetCompilationTime())
    {
    }

    /// <summary>Queues a probe or checks on the last one; called by one thread that is not a pool thread.</summary>
    public void Check()
    {
        if (time.GetElapsedTime(_checkedAt) < CheckInterval)
        {
            return;
        }

        _checkedAt = time.GetTimestamp();
        if (!_isQueued)
        {
            (_isQueued, _queuedAt, _missedChecks, _compiledBefore) = (true, _checkedAt, 0, compilationTime());
            queue(this);
        }
        else if (++_missedChecks >= MissedChecksMax && !IsCompiling()
            && (_warnedAt is not { } last || time.GetElapsedTime(last) >= WarningInterval))
        {
            _warnedAt = time.GetTimestamp();
            logger.ThreadPoolStarved(
                (long)time.GetElapsedTime(_queuedAt).TotalMilliseconds, ThreadPool.ThreadCount,
                ThreadPool.PendingWorkItemCount);
        }
    }

    void IThreadPoolWorkItem.Execute() => _isQueued = false;

    // At a start, the pool's threads compile code for seconds. That passes, and the application cannot change it.
    private bool IsCompiling() => compilationTime() - _compiledBefore >= time.GetElapsedTime(_queuedAt) / 2;
}
