namespace Replication.Groups.Resources;

/// <summary>One use of memory that all groups of a node share, and its limit. Thread-safe.</summary>
internal sealed class SharedMemory(long maxBytes = long.MaxValue)
{
    private long _bytes;
    private long _groups;

    public long MaxBytes => maxBytes;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Tells whether the total is over the limit and a group holds at least an equal share of that limit.
    /// </summary>
    /// <remarks>A comparison with the average would let any number of groups stay just below it.</remarks>
    public bool IsExceededBy(long groupBytes) =>
        Bytes > maxBytes && groupBytes * Volatile.Read(ref _groups) >= maxBytes;

    /// <summary>Replaces what is counted for one group.</summary>
    public void Update(ref long counted, long bytes)
    {
        // Most turns change nothing, and should not contend for the cache line.
        if (bytes != counted)
        {
            Interlocked.Add(ref _bytes, bytes - counted);
            Interlocked.Add(ref _groups, Math.Sign(bytes) - Math.Sign(counted));
            counted = bytes;
        }
    }
}
