using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Tables;
using Replication.Tests.Storage.Engine;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Tables;

public sealed class ReadAheadTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 8000).Select(key => $"{key:D6}".PadRight(100))];

    private readonly List<int> _reads = [];
    private readonly InterceptingFileSystem _files;
    private readonly TableFolder _folder;
    private readonly Table[] _run;

    public ReadAheadTests()
    {
        _files = new(new InMemoryFileSystem(), _ => { }) { HasRead = (_, bytes) => _reads.Add(bytes) };
        _folder = new(_files, "", new BlockCache(1 << 20), new() { TableBytes = 1 << 20, Compresses = false });
        _run = Write(_folder, Keys);
    }

    [Theory]
    [InlineData(false, false, 40)]
    [InlineData(true, false, 40)]
    [InlineData(false, true, 90)]
    public void A_scan_of_over_400_blocks_needs_few_reads(bool reverse, bool isCached, int maxReads)
    {
        using TableCursor cursor = new(_run, reverse, isCached ? ReadMode.Cached : ReadMode.Uncached);

        Assert.Equal(reverse ? Enumerable.Reverse(Keys) : Keys, Scan(cursor));
        Assert.InRange(_reads.Count, 1, maxReads);
        Assert.InRange(_reads.Sum(), 400 << 12, _run.Sum(table => table.Info.Length) * 6 / 5);
    }

    [Fact]
    public void Distant_seeks_read_single_blocks()
    {
        using TableCursor cursor = new(_run, reverse: false, ReadMode.Cached);

        Assert.All(Keys.Chunk(500), keys => Assert.True(cursor.Seek(Bytes(keys[0]))));
        Assert.InRange(_reads.Max(), 1, 5000);
    }

    [Fact]
    public void An_error_beyond_the_needed_block_does_not_fail_a_scan()
    {
        _files.HasRead = (_, bytes) =>
        {
            if (bytes > 5000)
            {
                throw new StorageFailedException("A sector is unreadable.");
            }
        };
        using TableCursor cursor = new(_run, reverse: false, ReadMode.Uncached);

        Assert.Equal(Keys, Scan(cursor));
        Assert.Null(_folder.Damage);
    }
}
