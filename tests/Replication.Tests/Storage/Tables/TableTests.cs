using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Tables;
using Replication.Tests.Storage.Engine;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Tables;

public sealed class TableTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 200).Select(number => $"{number:D3}")];

    private readonly TableFolder _folder = new(
        new InMemoryFileSystem(), "", new BlockCache(1 << 20), new() { BlockBytes = 64, InlineBytes = 0 });

    [Fact]
    public void A_lookup_that_may_not_read_the_disk_never_calls_a_stored_key_absent()
    {
        Table[] run = [Reopen(Write(_folder, Keys)[0].Info)];

        Assert.Equal(Lookup.WouldBlock, Find(run, Keys[0], ReadMode.MemoryOnly));
        foreach (string key in Keys)
        {
            Assert.NotEqual(Lookup.Absent, Find(run, key, ReadMode.MemoryOnly));
            Assert.Equal(Lookup.Found, Find(run, key));
            Assert.Equal(Lookup.Found, Find(run, key, ReadMode.MemoryOnly));
        }
    }

    [Fact]
    public void Absent_keys_that_pass_the_filter_are_not_found()
    {
        Table[] run = [Reopen(Write(_folder, Keys)[0].Info with { Filter = default })];

        Assert.All(Keys, key => Assert.Equal((Lookup.Found, Lookup.Absent), (Find(run, key), Find(run, key + "x"))));
    }

    [Fact]
    public void A_block_outside_the_file_is_damage()
    {
        TableInfo info = new() { Number = 1, Length = 100, Hash = 0, Inline = new byte[100] };
        BlockHandle[] handles = [new(-1, 20), new(16, 0), new(81, 20)];

        Assert.All(handles, handle =>
            Assert.Throws<StorageCorruptedException>(() => Reopen(info).Read(handle, ReadMode.Cached).Dispose()));
    }

    [Fact]
    public void A_cached_block_is_checked_again_when_it_is_read_as_another_kind()
    {
        Table table = Reopen(Write(_folder, Keys)[0].Info);
        table.Read(table.Info.Root, ReadMode.Cached, BlockKind.Index).Dispose();

        Assert.Throws<StorageCorruptedException>(
            () => table.Read(table.Info.Root, ReadMode.Cached, BlockKind.Data).Dispose());
    }

    [Fact]
    public void A_file_that_is_cut_while_it_is_open_is_damage()
    {
        Table table = Write(_folder, Keys)[0];
        byte[] bytes = new byte[table.Info.Length];
        table.ReadUnverified(0, bytes);
        using IFile file = _folder.Files.Open(table.Path, FileOpenMode.Existing);
        file.SetLength(bytes.Length - 1);

        Assert.Throws<StorageCorruptedException>(() => table.ReadUnverified(0, bytes));
    }

    [Fact]
    public void Only_the_first_damage_of_the_current_generation_is_reported()
    {
        List<StorageCorruptedException> reported = [];
        _folder.Damaged += reported.Add;
        Table replaced = Write(_folder, Keys)[0];
        _folder.BeginGeneration(1, 0);
        Table current = Write(_folder, Keys)[0];

        replaced.Damaged(0, "old");
        StorageCorruptedException first = current.Damaged(0, "first");
        current.Damaged(0, "second");

        Assert.Same(first, Assert.Single(reported));
        Assert.Same(first, _folder.Damage);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_file_with_another_header_or_length_is_damage(bool isLonger)
    {
        Table table = Write(_folder, Keys)[0];
        using (IFile file = _folder.Files.Open(table.Path, FileOpenMode.Existing))
        {
            file.Write(isLonger ? file.Length : 0, [0]);
        }

        Assert.Throws<StorageCorruptedException>(() => Find([table], Keys[0], ReadMode.Uncached));
    }

    [Fact]
    public void Damage_that_the_file_system_finds_is_recorded()
    {
        InterceptingFileSystem files = new(_folder.Files, _ => { });
        TableFolder folder = new(files, "", _folder.Cache, _folder.Sizes);
        Table[] run = Write(folder, Keys);
        files.Reading = () => throw new StorageCorruptedException(run[0].Path, 0, "decryption failed.");

        StorageCorruptedException error = Assert.Throws<StorageCorruptedException>(() => Find(run, Keys[0]));

        Assert.Same(error, folder.Damage);
    }

    [Fact]
    public void A_hash_index_leaves_blocks_that_are_not_cached_to_the_disk()
    {
        // This cache has room for the index and the short last block, but not for a full block.
        TableFolder folder = new(_folder.Files, "", new BlockCache(64 << 10), new() { InlineBytes = 0 });
        Table[] run = Write(folder, Keys, cachesData: true);

        Assert.Equal(Lookup.WouldBlock, Find(run, Keys[0], ReadMode.MemoryOnly));
        Assert.Equal(Lookup.Found, Find(run, Keys[^1], ReadMode.MemoryOnly));
    }

    [Theory]
    [InlineData("", 200)]
    [InlineData("000", 0)]
    [InlineData("100", 100)]
    [InlineData("150x", 151)]
    [InlineData("z", 200)]
    public void A_reverse_scan_starts_before_its_key(string start, int rows)
    {
        Table[] run = [.. Keys.Chunk(100).SelectMany(keys => Write(_folder, keys))];
        using TableCursor cursor = new(run, reverse: true, ReadMode.Cached);
        using TableCursor empty = new([], reverse: true, ReadMode.Cached);

        Assert.Equal(Keys.Take(rows).Reverse(), Scan(cursor, start));
        Assert.Empty(Scan(empty, start));
    }

    [Fact]
    public void A_scan_detects_an_index_that_lists_a_block_twice()
    {
        using BlockWriter file = new(_folder, 0, beforeWrite: null);
        (BlockBuilder data, BlockBuilder index, BlockBuilder root) = (new(), new(), new());
        data.Add("a"u8, PayloadOf("a"));
        BlockHandle rows = Add(data);
        index.Add("a"u8, rows);
        index.Add("b"u8, rows);
        root.Add("a"u8, Add(index));
        BlockHandle top = Add(root);
        Table table = file.Finish(info => info with { Root = top, FirstKey = Bytes("a"), LastKey = Bytes("b") });
        using TableCursor cursor = new([Reopen(table.Info)], reverse: false, ReadMode.Cached);

        Assert.True(cursor.Seek(default));
        Assert.Throws<StorageCorruptedException>(() => cursor.MoveNext());

        BlockHandle Add(BlockBuilder block) => file.Add(block.Finish(), compress: false, cache: false);
    }

    // As after a restart: nothing is cached or trusted.
    private Table Reopen(TableInfo info) => new(_folder, 0, info, _folder.Register()) { Content = TableContent.Rows };
}
