using RocksDbSharp;

namespace Replication.Engines;

internal sealed class RocksEngine : IEngine
{
    private readonly RocksDb _db;
    private readonly WriteBatch _batch = new();
    private readonly WriteOptions _writes = new WriteOptions().DisableWal(1);

    public RocksEngine(string directory)
    {
        BlockBasedTableOptions tables = new BlockBasedTableOptions()
            .SetBlockCache(Cache.CreateLru(IEngine.CacheBytes))
            .SetCacheIndexAndFilterBlocks(true)
            .SetPinL0FilterAndIndexBlocksInCache(true)
            .SetFilterPolicy(BloomFilterPolicy.Create(10, use_block_based_builder: false));
        DbOptions options = new DbOptions().SetCreateIfMissing()
            .SetWriteBufferSize(IEngine.MemtableBytes)
            .SetCompression(Compression.Lz4)
            .SetBlockBasedTableFactory(tables);
        _db = RocksDb.Open(options, directory);
    }

    public void Put(ReadOnlySpan<(byte[] Key, byte[] Value)> batch)
    {
        _batch.Clear();
        foreach ((byte[] key, byte[] value) in batch)
        {
            _batch.Put(key, value);
        }

        _db.Write(_batch, _writes);
    }

    public ReadOnlyMemory<byte> Get(byte[] key) => _db.Get(key);

    public IEnumerable<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Scan(byte[] from)
    {
        using Iterator rows = _db.NewIterator();
        for (rows.Seek(from); rows.Valid(); rows.Next())
        {
            yield return (rows.Key(), rows.Value());
        }
    }

    public void Settle()
    {
        _db.Flush(new FlushOptions().SetWaitForFlush(true));
        while (_db.GetProperty("rocksdb.compaction-pending") != "0"
            || _db.GetProperty("rocksdb.num-running-compactions") != "0")
        {
            Thread.Sleep(10);
        }
    }

    public void Dispose()
    {
        _batch.Dispose();
        _db.Dispose();
    }
}
