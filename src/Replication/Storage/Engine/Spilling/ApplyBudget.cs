namespace Replication.Storage.Engine.Spilling;

/// <summary>The memory that the engines of a node may use to apply entries. It affects no result. Thread-safe.
/// </summary>
/// <param name="spillBytes">How much one entry adds to the memtables before they are written to files.</param>
/// <param name="maxMemtableBytes">The size of all memtables above which even a modest one is spilled.</param>
internal sealed class ApplyBudget(long spillBytes = 16 << 20, long maxMemtableBytes = long.MaxValue)
{
    private long _memtableBytes;

    public long SpillBytes => spillBytes;

    /// <summary>Gets a size that is harmless even if every worker thread uses it at once.</summary>
    public long SmallBytes { get; } = Math.Max(1, spillBytes / 128);

    /// <summary>Gets what makes workers wait; null where no thread may block.</summary>
    public IApplyGate? Gate { get; init; }

    public long MemtableBytes => Volatile.Read(ref _memtableBytes);

    public bool IsExceeded => MemtableBytes > maxMemtableBytes;

    public void AddMemtableBytes(long bytes) => Interlocked.Add(ref _memtableBytes, bytes);
}
