using Replication.Raft.Primitives;

namespace Replication.Kv.Leases;

/// <summary>A node's monotonic clock without the time in which clients could not renew. It starts at zero.</summary>
/// <remarks>It never runs faster than the monotonic clock, so a timer on it never fires early. Only the executor
/// advances it; any thread may read it.</remarks>
internal sealed class QuorumClock
{
    private long _reading;
    private long _offset;
    private long _limit;

    /// <summary>Gets or sets a test's clock, which then supplies every reading.</summary>
    public Func<Instant>? Replacement { get; set; }

    /// <summary>Gets the reading at the last turn.</summary>
    public Instant Now => new(Volatile.Read(ref _reading));

    /// <summary>Gets the reading at a monotonic time. On other threads it is an estimate.</summary>
    public Instant At(Instant monotonic) => Replacement?.Invoke() ??
        new(Math.Min(monotonic.Nanoseconds - Volatile.Read(ref _offset), Volatile.Read(ref _limit)));

    public void Advance(Instant monotonic)
    {
        Volatile.Write(ref _reading, Math.Max(_reading, At(monotonic).Nanoseconds));
        Volatile.Write(ref _offset, monotonic.Nanoseconds - _reading);
    }

    /// <summary>Lets the clock run up to a reading. One that it has already reached stops it.</summary>
    public void RunUntil(Instant limit) => Volatile.Write(ref _limit, Math.Max(limit.Nanoseconds, _reading));

    /// <summary>Gets the monotonic time of a reading; never if the clock stops before it.</summary>
    public Instant When(Instant reading) =>
        reading.Nanoseconds > _limit ? Instant.Never : new(reading.Nanoseconds + _offset);
}
