namespace Replication.Diagnostics;

/// <summary>What a node's executors have observed of its disk. Reading it never waits for the disk. Thread-safe.
/// </summary>
internal sealed class DiskHealth
{
    private long _availableBytes = -1;

    public RecentFlushes Flushes { get; } = new();

    /// <summary>Gets or sets the free space, less what the next checkpoints need; -1 until it is measured.</summary>
    public long AvailableBytes
    {
        get => Volatile.Read(ref _availableBytes);
        set => Volatile.Write(ref _availableBytes, value);
    }
}
