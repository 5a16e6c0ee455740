namespace Replication.Federation.Routing;

/// <summary>The latencies of a source's last requests of one kind. Thread-safe.</summary>
internal sealed class LatencyWindow(TimeProvider time)
{
    private const int Size = 256;
    private const int MinSamples = 32;
    private const int RecentSamples = 8;
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly long[] _samples = new long[Size];
    private long _count;
    private long _usedAt;
    private long _best;
    private long _hedgeDelay;

    /// <summary>Gets the best recent latency, which measures distance and ignores outliers. It is zero once the
    /// source has not been used for a while.</summary>
    public TimeSpan Best =>
        time.GetElapsedTime(Volatile.Read(ref _usedAt)) < Lifetime ? new(Volatile.Read(ref _best)) : default;

    /// <summary>Gets when a request counts as slow; null while there are too few samples.</summary>
    public TimeSpan? HedgeDelay => Volatile.Read(ref _hedgeDelay) is > 0 and long ticks ? new(ticks) : null;

    /// <summary>Notes the start of a request, so that only one request probes a distant source.</summary>
    public void Begin(long timestamp) => Volatile.Write(ref _usedAt, timestamp);

    public void Add(TimeSpan latency)
    {
        lock (_lock)
        {
            _samples[_count++ % Size] = latency.Ticks;
            long best = long.MaxValue;
            for (long i = Math.Max(0, _count - RecentSamples); i < _count; i++)
            {
                best = Math.Min(best, _samples[i % Size]);
            }

            Volatile.Write(ref _best, best);
            if (_count % MinSamples == 0)
            {
                Volatile.Write(ref _hedgeDelay, ComputeHedgeDelay());
            }
        }
    }

    private long ComputeHedgeDelay()
    {
        Span<long> sorted = stackalloc long[(int)Math.Min(_count, Size)];
        _samples.AsSpan(0, sorted.Length).CopyTo(sorted);
        sorted.Sort();

        // At p95 itself, ordinary jitter would use up a 5% budget. Timers count whole milliseconds.
        long ticks = sorted[sorted.Length * 95 / 100] * 3 / 2;
        return ((ticks / TimeSpan.TicksPerMillisecond) + 1) * TimeSpan.TicksPerMillisecond;
    }
}
