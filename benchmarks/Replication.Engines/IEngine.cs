namespace Replication.Engines;

/// <summary>An engine without a write-ahead log, with two memtables, a block cache and two background threads.
/// </summary>
internal interface IEngine : IDisposable
{
    const int MemtableBytes = 64 << 20;
    const int CacheBytes = 256 << 20;

    void Put(ReadOnlySpan<(byte[] Key, byte[] Value)> batch);

    ReadOnlyMemory<byte> Get(byte[] key);

    /// <summary>Reads the value that a write is about to replace.</summary>
    ReadOnlyMemory<byte> GetForUpdate(byte[] key) => Get(key);

    IEnumerable<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Scan(byte[] from);

    /// <summary>Flushes, and waits until compaction has finished.</summary>
    void Settle();
}
