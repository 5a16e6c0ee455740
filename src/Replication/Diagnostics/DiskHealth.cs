namespace Replication.Diagnostics;

/// <summary>What a node's executors have observed of its disk. Reading it never waits for the disk. Thread-safe.
/// </summary>
internal sealed class DiskHealth
{
    private long _availableBytes = -1;
    private int _refusedCopies;

    public RecentFlushes Flushes { get; } = new();

    /// <summary>Gets or sets the free space, less what the next checkpoints need; -1 until it is measured.</summary>
    public long AvailableBytes
    {
        get => Volatile.Read(ref _availableBytes);
        set => Volatile.Write(ref _availableBytes, value);
    }

    /// <summary>Gets how often a snapshot did not fit above the reserve.</summary>
    public int RefusedCopies => Volatile.Read(ref _refusedCopies);

    public void CountRefusedCopy() => Interlocked.Increment(ref _refusedCopies);
}
