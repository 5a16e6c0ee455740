using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Tables;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Tables;

public sealed class WriteCachingTests
{
    [Fact]
    public void Writes_grow_the_cache_only_to_their_limit_and_evict_nothing_that_was_read()
    {
        BlockCache cache = new(1 << 30, maxWriteBytes: 2 << 20);
        TableFolder folder = new(new InMemoryFileSystem(), "", cache, new());
        string[] keys = [.. Enumerable.Range(0, 8000).Select(key => $"{key:D6}".PadRight(1000))];
        Table[] read = Write(folder, keys[..200]);
        Array.ForEach(keys[..200], key => Find(read, key));

        Table[] written = Write(folder, keys, cachesData: true);
        Array.ForEach(keys, key => Find(written, key, ReadMode.ForWrite));

        Assert.InRange(cache.AllocatedBytes, 2 << 20, 7 << 20);
        Assert.All(keys[..200], key => Assert.Equal(Lookup.Found, Find(read, key, ReadMode.MemoryOnly)));
        Array.ForEach(keys, key => Find(written, key));
        Assert.InRange(cache.AllocatedBytes, 14 << 20, 24 << 20);
    }

    [Theory]
    [InlineData(16 << 20)]
    [InlineData(1 << 30)]
    public void Prefetched_blocks_stay_in_the_cache_until_their_writes(int capacityBytes)
    {
        const int WindowBlocks = 1024;
        BlockCache cache = new(capacityBytes, maxWriteBytes: 16 << 20);
        (CachedFile file, byte[] block) = (cache.Register(), new byte[4096]);

        for (int next = 0; next < 20_000; next++)
        {
            cache.Add(file, next * block.Length, block, isForWrite: true);
            if (next >= WindowBlocks)
            {
                cache.Find(file, (next - WindowBlocks) * block.Length).Dispose();
            }
        }

        Assert.Equal(0, cache.Misses);
    }

    [Fact]
    public void A_disk_counts_as_slow_after_a_few_slow_reads_and_not_after_one_pause()
    {
        ReadLatency latency = new();

        Assert.False(IsSlowAfter(reads: 1, microseconds: 1_000_000));
        Assert.True(IsSlowAfter(reads: 10, microseconds: 500));
        Assert.False(IsSlowAfter(reads: 100, microseconds: 5));

        bool IsSlowAfter(int reads, int microseconds)
        {
            for (int i = 0; i < reads; i++)
            {
                latency.Record(TimeSpan.FromMicroseconds(microseconds), 4096);
            }

            return latency.IsSlow;
        }
    }
}
