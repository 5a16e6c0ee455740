namespace Replication.Storage.Caching;

/// <summary>Tells whether reads of single blocks wait for a device or come from the page cache. Thread-safe; a race
/// loses a sample.</summary>
internal sealed class ReadLatency
{
    // Handing a read to another thread costs about half of this.
    private const int SlowNanoseconds = 40_000;

    // One preempted read must not make the disk count as slow.
    private const int MaxSampleNanoseconds = 1_000_000;
    private const int Samples = 64;

    private volatile int _meanNanoseconds;

    /// <summary>Gets or sets a monotonic clock. Without one, nothing is measured.</summary>
    public Func<TimeSpan>? Clock { get; set; }

    public bool IsSlow => _meanNanoseconds >= SlowNanoseconds;

    public TimeSpan Now => Clock?.Invoke() ?? default;

    public void Record(TimeSpan elapsed, int bytes)
    {
        // Copying and decrypting take up to a nanosecond per byte.
        int waited = (int)Math.Clamp(elapsed.TotalNanoseconds - bytes, 0, MaxSampleNanoseconds);
        int mean = _meanNanoseconds;
        _meanNanoseconds = mean + ((waited - mean) / Samples);
    }
}
