using Replication.Raft.Primitives;

namespace Replication.Groups.Repair;

/// <summary>Limits how fast the scrubs of all groups of a node read. Thread-safe.</summary>
internal sealed class ScrubBudget
{
    public const int BytesPerSecond = 16 << 20;

    // A step also flushes its position, however small its file is.
    private const int MinStepBytes = 1 << 20;
    private long _freeAt;

    /// <summary>Reserves a read, and returns when it may begin. Groups take turns.</summary>
    public Instant Reserve(Instant now, long bytes)
    {
        var duration = TimeSpan.FromSeconds((double)Math.Max(bytes, MinStepBytes) / BytesPerSecond);
        while (true)
        {
            long freeAt = Volatile.Read(ref _freeAt);
            Instant start = Instant.Max(now, new Instant(freeAt));
            if (Interlocked.CompareExchange(ref _freeAt, (start + duration).Nanoseconds, freeAt) == freeAt)
            {
                return start;
            }
        }
    }
}
