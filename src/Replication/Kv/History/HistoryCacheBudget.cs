namespace Replication.Kv.History;

/// <summary>Keeps the cached change indexes of all stores of a node within one limit. Thread-safe.</summary>
internal sealed class HistoryCacheBudget(long maxBytes)
{
    private readonly Lock _lock = new();
    private readonly List<HistoryCache> _caches = [];

    public long MaxBytes => maxBytes;

    /// <summary>Gets the stores' chunks, which take half as much memory again.</summary>
    public ChunkCache Chunks { get; } =
        new((int)Math.Max(ChunkCache.SlotsPerStore, maxBytes / 2 / StoreHead.MaxChunkBytes));

    /// <summary>Makes room for a cache that has grown, by emptying those that grew longest ago.</summary>
    public void Grew(HistoryCache cache)
    {
        lock (_lock)
        {
            _caches.Remove(cache);
            long bytes = cache.IndexBytes + _caches.Sum(other => other.IndexBytes);
            while (bytes > maxBytes && _caches is [var oldest, ..])
            {
                bytes -= oldest.IndexBytes;
                oldest.DropIndexes();
                _caches.RemoveAt(0);
            }

            _caches.Add(cache);
        }
    }
}
