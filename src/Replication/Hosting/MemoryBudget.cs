using Replication.Groups.Resources;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Files;

namespace Replication.Hosting;

/// <summary>Divides a node's memory limit. Caches and buffers get two thirds, and are rarely all full. The rest is
/// for the runtime, for garbage and for requests.</summary>
internal sealed class MemoryBudget(ReplicaHostOptions options)
{
    private HistoryCacheBudget? _historyCaches;

    public long LimitBytes { get; } =
        options.MemoryLimitBytes > 0 ? options.MemoryLimitBytes : GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Gets the quota for the keys of custom engines, which hold two indexes while they install a snapshot.
    /// </summary>
    public long IndexBytes => LimitBytes / 3;

    /// <summary>Gets the size of the block cache. Without an explicit limit the application may need the memory too,
    /// so the cache takes less of a large heap.</summary>
    public long CacheBytes => Math.Min(
        LimitBytes / 4,
        options.Engine.ValueCacheBytesMax > 0 ? options.Engine.ValueCacheBytesMax
        : options.MemoryLimitBytes > 0 ? long.MaxValue
        : Math.Max(KeyValueEngineOptions.StandaloneCacheBytes, LimitBytes / 8));

    public long CheckpointLogBytes => Math.Min(options.CheckpointLogBytes, LimitBytes / 32);

    public long PendingBytes => Math.Min(options.PendingBytesMax, LimitBytes / 32);

    /// <summary>Gets the limit for writes that wait to enter the log.</summary>
    public long WaitingBytes => LimitBytes / 8;

    /// <summary>Gets the budget for rows that wait for a checkpoint.</summary>
    public long UnwrittenBytes => LimitBytes / 8;

    public HistoryCacheBudget HistoryCaches =>
        LazyInitializer.EnsureInitialized(ref _historyCaches, () => new(Math.Min(256 << 20, LimitBytes / 32)));

    /// <summary>Gets how many tables may be open. Connections take up to half of the descriptors.</summary>
    public static int OpenTablesFor(int? openFileLimit) => Math.Clamp((openFileLimit / 8) ?? 512, 8, 4096);

    // Pending writes are also entries in memory, so they count in both.
    public NodeMemory CreateAccount() => new(IndexBytes, UnwrittenBytes)
    {
        Waiting = new(WaitingBytes),
        Pending = new(LimitBytes / 32),
        Entries = new(LimitBytes / 32 * 3),
        Positions = new(LimitBytes / 32),
    };

    /// <summary>Makes the options that all engines of the node share.</summary>
    public KeyValueEngineOptions CreateEngineOptions(IKeyValueEngineFactory engines)
    {
        KeyValueEngineOptions shared = options.Engine.WithSharedCache(CacheBytes, OpenTablesFor(OpenFileLimit.Read()));
        shared.DiskReserveBytes = options.DiskReserveBytes;
        shared.ValueCacheBytesMax = shared.OwnCacheBytes;

        // Stores and logs never read at a timestamp, and a window would retain flushed memtables.
        shared.VersionWindow = engines is LsmEngineFactory ? TimeSpan.Zero : shared.VersionWindow;
        return shared;
    }
}
