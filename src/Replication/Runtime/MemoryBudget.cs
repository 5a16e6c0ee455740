using Replication.Geo.Shell;
using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Engine.Spilling.Shell;
using Replication.Storage.Files;

namespace Replication.Runtime;

/// <summary>Divides a node's memory limit.</summary>
/// <remarks>Calls get a third of the heap. Caches and buffers get about half of the limit, and less of a small one:
/// the runtime, the write-ahead log and 1,000 groups need about 70 MiB whatever the limit.</remarks>
internal sealed class MemoryBudget(ReplicaHostOptions options)
{
    private const long FullSharesBytes = 1 << 30;

    private HistoryCacheBudget? _historyCaches;
    private RequestMemory? _requests;
    private RequestMemory? _backups;
    private LinkBudget? _sending;
    private LinkBudget? _receiving;
    private LinkBudget? _arriving;
    private SharedMemory? _sessions;

    public long LimitBytes { get; } =
        options.MemoryLimitBytes > 0 ? options.MemoryLimitBytes : GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Gets the part of the limit that the managed heap may use.</summary>
    public long HeapBytes => Math.Min(LimitBytes, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);

    /// <summary>Gets what caches and buffers take their shares of: half of the limit up to about 680 MiB, and all of
    /// it from 1 GiB.</summary>
    public long SharedBytes => LimitBytes - Math.Clamp(FullSharesBytes - LimitBytes, 0, LimitBytes / 2);

    /// <summary>Gets the quota for the keys of custom engines, which hold two indexes while they install a snapshot.
    /// </summary>
    public long IndexBytes => LimitBytes / 3;

    /// <summary>Gets the size of the block cache. Without an explicit limit the application may need the memory too,
    /// so the cache takes less of a large heap.</summary>
    public long CacheBytes => Math.Min(
        LimitBytes / 4,
        options.Engine.ValueCacheBytesMax > 0 ? options.Engine.ValueCacheBytesMax
        : options.MemoryLimitBytes > 0 || LimitBytes < FullSharesBytes ? SharedBytes / 4
        : Math.Max(KeyValueEngineOptions.StandaloneCacheBytes, LimitBytes / 8));

    public long CheckpointLogBytes => Math.Min(options.CheckpointLogBytes, LimitBytes / 32);

    public long PendingBytes => Math.Min(options.PendingBytesMax, SharedBytes / 32);

    /// <summary>Gets the limit for writes that wait to enter the log.</summary>
    public long WaitingBytes => LimitBytes / 8;

    /// <summary>Gets the budget for rows that wait for a checkpoint.</summary>
    public long UnwrittenBytes => SharedBytes / 8;

    public RequestMemory Requests => LazyInitializer.EnsureInitialized(ref _requests, () => RequestsFor(HeapBytes));

    public HistoryCacheBudget HistoryCaches =>
        LazyInitializer.EnsureInitialized(ref _historyCaches, () => new(Math.Min(256 << 20, SharedBytes / 32)));

    /// <summary>Gets the budget for backups. They hold memory for hours, so no client's call may queue behind them.
    /// They use only its part for responses, which is a third.</summary>
    public RequestMemory Backups => LazyInitializer.EnsureInitialized(ref _backups, () => RequestsFor(SharedBytes));

    public LinkBudget LinkSending =>
        LazyInitializer.EnsureInitialized(ref _sending, () => new(PeerBytes, PeerBytes / 4));

    public LinkBudget LinkReceiving =>
        LazyInitializer.EnsureInitialized(ref _receiving, () => new(PeerBytes, PeerBytes / 2));

    public LinkBudget LinkArriving =>
        LazyInitializer.EnsureInitialized(ref _arriving, () => new(PeerBytes, PeerBytes / 2));

    public SharedMemory Sessions => LazyInitializer.EnsureInitialized(ref _sessions, () => new(LimitBytes / 16));

    /// <summary>Gets the size of the cache for large results that a resent write may ask for.</summary>
    public long ResultCacheBytes => Math.Min(LimitBytes / 64, 32 << 20);

    public GroupCapacity Groups => new(LimitBytes);

    private long PeerBytes => Math.Max(16 << 20, SharedBytes / 16);

    /// <summary>Makes the budget for the calls of a node or gateway.</summary>
    public static RequestMemory RequestsFor(long heapBytes) =>
        new(Math.Max(RequestMemory.MinLimitBytes, heapBytes / 4));

    /// <summary>Gets how many tables may be open. Connections take up to half of the descriptors.</summary>
    public static int OpenTablesFor(int? openFileLimit) => Math.Clamp((openFileLimit / 8) ?? 512, 8, 4096);

    // Pending writes are also entries in memory, so they count in both.
    public NodeMemory CreateAccount() => new(IndexBytes, UnwrittenBytes)
    {
        Waiting = new(WaitingBytes),
        Requests = Requests,
        Pending = new(SharedBytes / 32),
        Entries = new(SharedBytes / 32 * 3),
        Positions = new(LimitBytes / 32),
        Sessions = Sessions,
        RecentWrites = new(LimitBytes / 32),
        Appends = new(PeerBytes),
        Forwards = new(PeerBytes),
        Transfers = new(PeerBytes / 2),
        Received = new(PeerBytes / 2),
        MaxApplyingBytes = Math.Max(6 * ApplyMemory.BatchBytes, SharedBytes / 8),
    };

    /// <summary>Makes the options that all engines of the node share.</summary>
    public KeyValueEngineOptions CreateEngineOptions(IKeyValueEngineFactory engines)
    {
        KeyValueEngineOptions shared = options.Engine.WithSharedCache(CacheBytes, OpenTablesFor(OpenFileLimit.Read()));
        shared.DiskReserveBytes = options.DiskReserveBytes;
        shared.ValueCacheBytesMax = shared.OwnCacheBytes;

        // Checkpoints begin at UnwrittenBytes. Small entries spill only if those fall behind.
        shared.ApplyBudget = new ApplyBudget(Math.Clamp(SharedBytes / 24, 4 << 20, 32 << 20), UnwrittenBytes / 2 * 3)
        {
            Gate = new ApplyGate(hugeEntries: (int)Math.Clamp(LimitBytes >> 29, 1, 64)),
        };

        // Stores and logs never read at a timestamp, and a window would retain flushed memtables.
        shared.VersionWindow = engines is LsmEngineFactory ? TimeSpan.Zero : shared.VersionWindow;
        return shared;
    }
}
