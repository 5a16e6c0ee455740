using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Tables;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Tables;

public sealed class TableWritingTests
{
    private const int BufferBytes = 256 << 10;

    private readonly TableFolder _folder =
        new(new InMemoryFileSystem(), "", new BlockCache(1 << 20), new() { InlineBytes = 4 * BufferBytes });

    [Theory]
    [InlineData(BufferBytes - TableFormat.HeaderBytes)]
    [InlineData(BufferBytes)]
    public void A_block_that_just_overflows_the_write_buffer_is_read_back(int size)
    {
        byte[] content = new byte[size - TableFormat.TrailerBytes + 1];
        new Random(1).NextBytes(content);
        using BlockWriter writer = new(_folder, 0, beforeWrite: null);
        BlockHandle handle = writer.Add(content, compress: false, cache: false);

        using BlockLease block = writer.Finish(info => info).Read(handle, ReadMode.Uncached);

        Assert.True(block.Bytes.SequenceEqual(content));
    }

    // Filter pages are found by their fixed length.
    [Theory]
    [InlineData(100, false, false)]
    [InlineData(100, true, true)]
    [InlineData(1, true, false)]
    public void A_block_is_compressed_only_on_request(int size, bool compress, bool shrinks)
    {
        using BlockWriter writer = new(_folder, 0, beforeWrite: null);

        Assert.Equal(shrinks, writer.Add(new byte[size], compress, cache: false).Length < size);
    }

    [Theory]
    [InlineData(1, 15)]
    [InlineData(17, 30)]
    [InlineData(351, 120)]
    public void Compression_pauses_longer_after_each_failure_and_then_resumes(int randomBlocks, int pause)
    {
        using BlockWriter writer = new(_folder, 0, beforeWrite: null);
        byte[] noise = new byte[256];
        new Random(1).NextBytes(noise);
        for (int i = 0; i < randomBlocks; i++)
        {
            writer.Add(noise, compress: true, cache: false);
        }

        for (int i = 0; i < 200; i++)
        {
            Assert.Equal(i >= pause, writer.Add(new byte[256], compress: true, cache: false).Length < 256);
        }
    }

    [Fact]
    public void A_large_row_of_an_attachment_stays_in_its_table()
    {
        using RunWriter writer = new(_folder, 0);
        writer.Add("k"u8, [Payload.WithValue, 0, .. new byte[_folder.Sizes.LargeValueBytes]]);

        Assert.Empty(writer.Finish().ValueFiles);
    }

    [Theory]
    [InlineData(false, 0, 1)]
    [InlineData(true, 7, 0)]
    public void Only_the_history_index_has_a_mean_offset_and_no_filter(bool isIndex, int meanOffset, int filterPages)
    {
        using RunWriter writer = new(_folder, 0) { IsIndex = isIndex };
        writer.Add([.. new byte[7], 7], FieldsOf(0));

        TableInfo info = Assert.Single(writer.Finish().Tables).Info;

        Assert.Equal((meanOffset, filterPages), (info.MeanOffset, info.Filter.Pages));
    }

    [Fact]
    public void An_unfinished_file_is_deleted()
    {
        using (BlockWriter writer = new(_folder, 0, beforeWrite: null))
        {
            writer.Add(new byte[BufferBytes], compress: false, cache: false);
            Assert.Single(_folder.Files.List(""));
        }

        Assert.True(_folder.HasUnusedFiles);
        _folder.DeleteUnused();
        Assert.Empty(_folder.Files.List(""));
    }

    [Fact]
    public void A_value_file_is_never_inline()
    {
        using RunWriter writer = new(_folder, 0);
        writer.Add("k"u8, PayloadOf(new string('v', _folder.Sizes.LargeValueBytes)));

        Assert.False(Assert.Single(writer.Finish().ValueFiles).Info.IsInline);
    }

    [Fact]
    public void Tables_and_value_files_end_at_their_size()
    {
        TableSizes sizes = new() { TableBytes = 100, BlockBytes = 1, LargeValueBytes = 8, Compresses = false };
        using RunWriter writer = new(new(_folder.Files, "", _folder.Cache, sizes), 0);
        foreach (byte key in "abcd"u8)
        {
            writer.Add([key], PayloadOf(new string('v', 50)));
        }

        Assert.True(writer.Finish() is { Tables.Length: 2, ValueFiles.Length: 2 });
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void Keys_that_do_not_rise_are_not_written(string second) => Assert.Contains(
        "keys rise", Record.Exception(() => Write(_folder, ["b", second]))?.Message, StringComparison.Ordinal);
}
