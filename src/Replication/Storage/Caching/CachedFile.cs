namespace Replication.Storage.Caching;

/// <summary>The identity of an immutable file in the node's block cache and among its open files.</summary>
internal sealed class CachedFile(BlockCache cache, long id)
{
    private volatile bool _isClosed;
    private long _reservedBytes;

    public long Id => id;

    /// <summary>Gets whether it will never be read again.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Takes memory from the cache's share for hash indexes, until the file is closed.</summary>
    public bool TryReserve(long bytes)
    {
        bool fits = cache.TryReserve(bytes);
        Interlocked.Add(ref _reservedBytes, fits ? bytes : 0);
        return fits;
    }

    public void Close()
    {
        _isClosed = true;
        cache.Release(Interlocked.Exchange(ref _reservedBytes, 0));
    }
}
