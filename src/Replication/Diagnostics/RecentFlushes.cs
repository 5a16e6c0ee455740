using Replication.Raft.Primitives;

namespace Replication.Diagnostics;

/// <summary>The flush latency of a node's write-ahead log over the last 30 s. It reads no clock. Thread-safe.</summary>
internal sealed class RecentFlushes
{
    public const int WindowSeconds = 30;

    private const long NanosecondsPerSecond = 1_000_000_000;

    private readonly Lock _lock = new();
    private readonly Second[] _seconds = new Second[WindowSeconds];
    private int _pending;
    private Instant _progressAt;

    /// <summary>Records that a batch was handed to the log.</summary>
    public void Started(Instant now)
    {
        lock (_lock)
        {
            _progressAt = _pending++ == 0 ? now : _progressAt;
        }
    }

    /// <summary>Records that a batch is durable.</summary>
    public void Completed(Instant now, TimeSpan duration)
    {
        long number = now.Nanoseconds / NanosecondsPerSecond;
        lock (_lock)
        {
            _pending--;
            _progressAt = now > _progressAt ? now : _progressAt;
            ref Second second = ref _seconds[number % WindowSeconds];
            second = second.Number == number
                ? new(number, second.Count + 1, second.Total + duration, duration > second.Max ? duration : second.Max)
                : new(number, 1, duration, duration);
        }
    }

    public FlushSummary Read(Instant now)
    {
        long first = (now.Nanoseconds / NanosecondsPerSecond) - WindowSeconds + 1;
        Second[] recent;
        TimeSpan stalled;
        lock (_lock)
        {
            recent = Array.FindAll(_seconds, second => second.Count > 0 && second.Number >= first);
            stalled = _pending > 0 && now > _progressAt ? now - _progressAt : TimeSpan.Zero;
        }

        // Each second counts once. Otherwise a burst of fast flushes would hide a disk that has turned slow.
        TimeSpan[] means = [.. recent.Select(second => second.Total / second.Count).Order()];
        return recent.Length == 0
            ? new(0, 0, TimeSpan.Zero, TimeSpan.Zero, stalled)
            : new(
                recent.Sum(second => second.Count), recent.Length, means[(means.Length - 1) / 2],
                recent.Max(second => second.Max), stalled);
    }

    private readonly record struct Second(long Number, long Count, TimeSpan Total, TimeSpan Max);
}

/// <summary>The flushes of the last <see cref="RecentFlushes.WindowSeconds"/>.</summary>
/// <param name="Count">How many batches became durable.</param>
/// <param name="Seconds">In how many seconds at least one did.</param>
/// <param name="Typical">The median of those seconds' mean latencies.</param>
/// <param name="Max">The highest latency.</param>
/// <param name="Stalled">How long a batch has waited without any flush completing; zero if none waits.</param>
internal readonly record struct FlushSummary(long Count, int Seconds, TimeSpan Typical, TimeSpan Max, TimeSpan Stalled);
