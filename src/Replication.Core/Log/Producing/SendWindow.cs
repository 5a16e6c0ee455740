namespace Replication.Log.Producing;

/// <summary>Limits the bytes that a writer has in flight. It starts at one full batch and grows only while batches
/// commit quickly, so that a slow line or a small node does not make them time out. Stepped.</summary>
internal sealed class SendWindow
{
    public const int MaxBatches = 16;

    /// <summary>A batch that takes this long shrinks the window. Twice as long is within a client's attempt timeout.
    /// </summary>
    public static readonly TimeSpan Slow = TimeSpan.FromMilliseconds(750);

    private const long MinBytes = 1 << 20;
    private const long MaxBytes = 8 << 20;

    private static readonly TimeSpan GrowthPause = TimeSpan.FromSeconds(5);

    private long _bytes = MinBytes;
    private TimeSpan _shrunkAt = -GrowthPause;

    /// <summary>Gets the size of the largest batch that may be added. Sizes vary, so only half of it must fit.
    /// </summary>
    public long RoomBeside(long bytesInFlight) => 2 * (_bytes - bytesInFlight);

    /// <summary>Takes the commit of a batch, which the bytes in flight still include.</summary>
    public void OnCommitted(long bytes, long bytesInFlight, TimeSpan sentAt, TimeSpan now)
    {
        if (now - sentAt >= Slow)
        {
            Shrink(sentAt, now);
        }
        else if (now - _shrunkAt >= GrowthPause)
        {
            // Until the first setback, allow as many such batches as would commit in time even one after another.
            long batches = _shrunkAt < TimeSpan.Zero ? (long)Math.Min(MaxBatches, Slow / (now - sentAt)) : 0;
            _bytes = Math.Clamp(Math.Max(bytesInFlight + bytes, batches * bytes), _bytes, MaxBytes);
        }
    }

    /// <summary>Halves the window, once for all batches that were in flight together.</summary>
    public void Shrink(TimeSpan sentAt, TimeSpan now)
    {
        if (_bytes > MinBytes && sentAt >= _shrunkAt)
        {
            (_bytes, _shrunkAt) = (Math.Max(MinBytes, _bytes / 2), now);
        }
    }
}
