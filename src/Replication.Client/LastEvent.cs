namespace Replication.Grpc;

/// <summary>When something last happened, to the millisecond. Thread-safe.</summary>
internal sealed class LastEvent(TimeProvider time)
{
    private const long Never = long.MinValue;
    private readonly long _resolution = time.TimestampFrequency / 1000;
    private long _timestamp = Never;

    /// <summary>Gets a value that orders events by time.</summary>
    public long Timestamp => Volatile.Read(ref _timestamp);

    public bool IsWithin(TimeSpan span) => Timestamp is var at and not Never && time.GetElapsedTime(at) < span;

    public void Record()
    {
        // Every call of every thread records events: most of them need not write to the shared field.
        long now = time.GetTimestamp();
        if (now - _resolution >= Timestamp)
        {
            Volatile.Write(ref _timestamp, now);
        }
    }

    public void Clear() => Volatile.Write(ref _timestamp, Never);
}
