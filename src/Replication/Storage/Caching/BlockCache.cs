namespace Replication.Storage.Caching;

/// <summary>Verified, decompressed blocks of all groups of a node, within a fixed size. Thread-safe.</summary>
internal sealed class BlockCache
{
    private const int ShardBits = 3;
    private const int MaxSlabBytes = 256 << 10;
    private const int MinSlabs = 2;
    private const int HashIndexShare = 16;
    private const long MaxWriteBytes = 256 << 20;

    private readonly CacheShard[] _shards = new CacheShard[1 << ShardBits];
    private long _lastFileId;
    private long _reservedBytes;

    public BlockCache(long capacityBytes, int maxOpenFiles = 512, long maxWriteBytes = MaxWriteBytes)
    {
        CapacityBytes = capacityBytes;
        OpenFiles = new OpenFiles(maxOpenFiles);
        long shardBytes = (capacityBytes - (capacityBytes / HashIndexShare)) >> ShardBits;
        int slabBytes = (int)Math.Clamp(shardBytes / MinSlabs, 1, MaxSlabBytes);
        for (int i = 0; i < _shards.Length; i++)
        {
            _shards[i] = new(slabBytes, Math.Max(MinSlabs, shardBytes / slabBytes), maxWriteBytes >> ShardBits);
        }
    }

    public long CapacityBytes { get; }

    public OpenFiles OpenFiles { get; }

    public ReadLatency Latency { get; } = new();

    public BlockLoads Loads { get; } = new();

    /// <summary>Gets or sets a further limit for new inline tables, which stay in memory outside the cache.</summary>
    public long MaxInlineBytes { get; set; } = long.MaxValue;

    public long AllocatedBytes => _reservedBytes + _shards.Sum(shard => shard.AllocatedBytes);

    public long Hits => _shards.Sum(shard => shard.Hits);

    public long Misses => _shards.Sum(shard => shard.Misses);

    public long Evictions => _shards.Sum(shard => shard.Evictions);

    /// <summary>Tells whether a tree of this size should stay in the cache, with its overwritten rows.</summary>
    public bool CanHold(long liveBytes) => liveBytes <= Math.Min(CapacityBytes / 4, MaxWriteBytes / 2);

    /// <summary>Tells whether the tables of a tree of this size should have hash indexes. A larger tree would use up
    /// the memory that all trees share for them.</summary>
    public bool CanIndex(long liveBytes) => liveBytes <= CapacityBytes / 2;

    public CachedFile Register() => new(this, Interlocked.Increment(ref _lastFileId));

    /// <inheritdoc cref="CachedFile.TryReserve"/>
    public bool TryReserve(long bytes)
    {
        bool fits = Interlocked.Add(ref _reservedBytes, bytes) <= CapacityBytes / HashIndexShare;
        Release(fits ? 0 : bytes);
        return fits;
    }

    public void Release(long reservedBytes) => Interlocked.Add(ref _reservedBytes, -reservedBytes);

    public BlockLease Find(CachedFile file, int offset) => ShardOf(file, offset, out long key).Find(key);

    /// <summary>Copies a block into the cache, unless it is too large. Rows and values that no reader has asked
    /// for make the cache grow only up to a limit of their own.</summary>
    public void Add(CachedFile file, int offset, ReadOnlySpan<byte> block, bool isForWrite = false) =>
        ShardOf(file, offset, out long key).Add(key, file, block, isForWrite);

    private CacheShard ShardOf(CachedFile file, int offset, out long key)
    {
        key = (file.Id << 31) + offset;
        return _shards[unchecked((ulong)key * 0x9E3779B97F4A7C15) >> (64 - ShardBits)];
    }
}
