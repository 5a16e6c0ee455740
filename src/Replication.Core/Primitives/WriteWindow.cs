namespace Replication.Primitives;

/// <summary>Limits the large writes in flight to what ends within about a second, and tells which can no longer end in
/// time. The others wait where they can still be rejected. Stepped.</summary>
/// <remarks>A sample lasts until as many bytes have ended as were in flight at its start. So it covers the whole way
/// of a write, whether the line, a disk or a follower is the slowest part.</remarks>
/// <param name="minBytes">The limit before the first sample. A smaller load is not sampled.</param>
/// <param name="maxBytes">The highest limit.</param>
internal sealed class WriteWindow(long minBytes, long maxBytes)
{
    /// <summary>A write up to this size never waits for the window.</summary>
    public const int SmallBytes = 16 << 10;

    /// <summary>The share of its timeout within which a write that has waited must be expected to end.</summary>
    public const double TimeoutShare = 0.9;

    /// <summary>How long a sample is trusted.</summary>
    public static readonly TimeSpan Memory = TimeSpan.FromSeconds(2);

    private const double HorizonSeconds = 1;

    private long _limitBytes;
    private double _secondsPerByte;
    private long _endedBefore;
    private long _sampleBytes;
    private TimeSpan _since;

    public long LimitBytes => Math.Clamp(_limitBytes, minBytes, maxBytes);

    /// <summary>Tells whether a write may start. The last one may exceed the limit, so any size gets its turn.
    /// </summary>
    public bool HasRoomBeside(long bytesInFlight) => bytesInFlight < LimitBytes;

    /// <summary>Tells whether a write that started now would probably time out with an unknown outcome.</summary>
    /// <param name="bytes">Its size plus the bytes in flight.</param>
    /// <param name="elapsed">The part of its timeout that has passed.</param>
    /// <param name="timeout">Its whole time.</param>
    public bool IsTooLate(long bytes, TimeSpan elapsed, TimeSpan timeout) =>
        // A new write always gets its chance, so that one stall cannot shut out the writes that would correct it.
        elapsed.TotalSeconds + Math.Min(bytes * _secondsPerByte, timeout.TotalSeconds / 2)
            > timeout.TotalSeconds * TimeoutShare;

    /// <summary>Takes the current load. Call it before and after starting writes.</summary>
    /// <param name="endedBytes">The total of all writes that have ended so far.</param>
    /// <param name="bytesInFlight">The total of those that have started and not ended.</param>
    /// <param name="now">The time on a monotonic clock.</param>
    public void Observe(long endedBytes, long bytesInFlight, TimeSpan now)
    {
        if (_sampleBytes > 0)
        {
            Continue(endedBytes - _endedBefore, bytesInFlight, now);
        }
        else if (now - _since > Memory)
        {
            (_limitBytes, _secondsPerByte) = (0, 0);
        }

        if (_sampleBytes == 0 && bytesInFlight >= minBytes)
        {
            (_endedBefore, _sampleBytes, _since) = (endedBytes, bytesInFlight, now);
        }
    }

    /// <summary>Drops the current sample, because some of its bytes will never count as ended.</summary>
    public void DropSample(TimeSpan now) => (_sampleBytes, _since) = (0, now);

    private void Continue(long endedBytes, long bytesInFlight, TimeSpan now)
    {
        double seconds = (now - _since).TotalSeconds;
        long ceiling = LimitBytes;
        if (endedBytes >= _sampleBytes)
        {
            _secondsPerByte = seconds / endedBytes;
            ceiling = Math.Max(ceiling, 2 * _sampleBytes);
            DropSample(now);
        }
        else
        {
            // Writes that start before the first one ends share the way with it.
            _sampleBytes = endedBytes == 0 ? Math.Max(_sampleBytes, bytesInFlight) : _sampleBytes;
            _secondsPerByte = Math.Max(_secondsPerByte, seconds / _sampleBytes);
        }

        _limitBytes = (long)Math.Min(ceiling, HorizonSeconds / _secondsPerByte);
    }
}
