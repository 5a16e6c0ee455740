namespace Replication.TestSupport;

/// <summary>Real time that a test can move. Timers stay real. Thread-safe.</summary>
public sealed class SkippingClock : TimeProvider
{
    private long _skipped;
    private long _shifted;

    /// <summary>Lets time pass.</summary>
    public void Skip(TimeSpan time)
    {
        Interlocked.Add(ref _skipped, (long)(time.TotalSeconds * TimestampFrequency));
        Shift(time);
    }

    /// <summary>Moves only the wall clock.</summary>
    public void Shift(TimeSpan time) => Interlocked.Add(ref _shifted, time.Ticks);

    public override long GetTimestamp() => base.GetTimestamp() + Interlocked.Read(ref _skipped);

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddTicks(Interlocked.Read(ref _shifted));
}
