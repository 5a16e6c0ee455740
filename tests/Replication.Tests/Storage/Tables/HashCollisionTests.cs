using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Memtables;
using Replication.Storage.Tables;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Tables;

public sealed class HashCollisionTests
{
    private const int CacheBytes = 1 << 20;

    private readonly TableFolder _folder =
        new(new InMemoryFileSystem(), "", new BlockCache(CacheBytes), new TableSizes { InlineBytes = 0 });

    private static IEnumerable<string> Keys => Enumerable.Range(0, 1_000_000).Select(number => $"k{number:D6}");

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_hash_index_tells_apart_keys_with_the_same_slot_and_tag(bool holdsBoth)
    {
        // Four rows have eight slots, which the top 3 bits choose. The tag is the low 24 bits.
        (string first, string second) = CollisionIn(0xE000_0000_00FF_FFFF);

        Table[] run = WriteIndexed(["a", first, holdsBoth ? second : "y", "z"]);

        Assert.Equal(Lookup.Found, Find(run, first));
        Assert.Equal(holdsBoth ? Lookup.Found : Lookup.Absent, Find(run, second));
    }

    [Theory]
    [InlineData(128)]
    [InlineData(129)]
    public void Keys_that_share_the_last_slot_are_found_at_and_above_the_probe_limit(int rows)
    {
        string[] keys = [.. Keys.Where(key => BloomFilter.HashOf(Bytes(key)) >> 55 == 511).Take(rows + 1)];
        string absent = keys[1];

        Table[] run = WriteIndexed(keys.Where(key => key != absent));

        Assert.All(keys, key => Assert.Equal(key == absent ? Lookup.Absent : Lookup.Found, Find(run, key)));
    }

    [Fact]
    public void A_memtable_tells_apart_keys_with_the_same_hash()
    {
        KeyList keys = new();
        uint first = keys.Add("a"u8, hash: 7, flag: false);
        Assert.Equal(0u, keys.Find("b"u8, hash: 7));

        uint second = keys.Add("b"u8, hash: 7, flag: false);

        Assert.Equal((first, second), (keys.Find("a"u8, hash: 7), keys.Find("b"u8, hash: 7)));
    }

    private static (string First, string Second) CollisionIn(ulong bits)
    {
        Dictionary<ulong, string> seen = [];
        foreach (string key in Keys)
        {
            ulong hash = BloomFilter.HashOf(Bytes(key)) & bits;
            if (!seen.TryAdd(hash, key))
            {
                return (seen[hash], key);
            }
        }

        throw new InvalidOperationException($"No two keys share the hash bits {bits:X}.");
    }

    private Table[] WriteIndexed(IEnumerable<string> keys)
    {
        Table[] run = Write(_folder, keys, cachesData: true);
        Assert.False(_folder.Cache.TryReserve(CacheBytes / 16), "The table reserved no memory for a hash index.");
        return run;
    }
}
