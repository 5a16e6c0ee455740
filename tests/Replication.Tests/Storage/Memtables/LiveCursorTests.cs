using Replication.Storage.Memtables;
using Replication.Storage.Tables;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Memtables;

/// <summary>A scan skips ranges in which an earlier scan found only tombstones, but never a live row.</summary>
public sealed class LiveCursorTests
{
    private readonly Memtable _memtable = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Rows_written_into_a_deleted_range_are_seen(bool reverse)
    {
        // With the puts, this exactly fills the memtable's array of 512 writes.
        Assert.Empty(Read(Delete(0, 507), reverse));

        Assert.Equal("010 150 200 250 390", Read(Put(200, 150, 250, 10, 390), reverse));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_older_view_sees_rows_that_a_newer_scan_found_deleted(bool reverse)
    {
        Delete(0, 400);
        MemtableView older = Put(200);
        Assert.Empty(Read(Delete(200, 201), reverse));
        Put(500);

        Assert.Equal("200", Read(older, reverse));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Repeated_scans_of_any_range_see_the_rows_between_deleted_ranges(bool reverse)
    {
        int[] live = [64, 129, 162, 300];
        Delete(0, 400);
        MemtableView view = Put(live);
        for (int from = 0; from < 200; from++)
        {
            int before = 400 - from;
            Assert.Equal(
                string.Join(' ', live.Where(key => key >= from && key < before).Select(key => $"{key:D3}")),
                Read(view, reverse, from, before));
        }
    }

    [Theory]
    [InlineData(false, "001", "005", "002 003 004")]
    [InlineData(false, "003", "005", "003 004")]
    [InlineData(true, "009", "005", "004 003 002")]
    [InlineData(true, "004", "005", "003 002")]
    [InlineData(true, "004", "", "003 002")]
    public void A_seek_stays_within_the_range(bool reverse, string start, string before, string expected)
    {
        MemtableView view = Put(1, 2, 3, 4, 5, 6);
        using LiveCursor cursor =
            new(new MemtableCursor(_memtable, view.Writes, reverse), KeyOf(2), Bytes(before), reverse, view);

        Assert.Equal(expected, string.Join(' ', Scan(cursor, start)));
    }

    [Fact]
    public void A_value_larger_than_a_chunk_of_the_arena_is_kept_whole()
    {
        byte[] payload = PayloadOf(new string('v', 1 << 20));
        Apply([1], payload);
        using MemtableCursor cursor = new(_memtable, Put(2).Writes, reverse: false);

        Assert.True(cursor.Seek(default) && cursor.Content.SequenceEqual(payload));
    }

    private static byte[] KeyOf(int number) => Bytes($"{number:D3}");

    private string Read(MemtableView view, bool reverse, int from = 0, int before = 999)
    {
        using LiveCursor cursor =
            new(new MemtableCursor(_memtable, view.Writes, reverse), KeyOf(from), KeyOf(before), reverse, view);
        IEnumerable<string> keys = Scan(cursor);
        return string.Join(' ', reverse ? keys.Reverse() : keys);
    }

    private MemtableView Put(params int[] keys) => Apply(keys, FieldsOf(0));

    private MemtableView Delete(int from, int before) =>
        Apply(Enumerable.Range(from, before - from), Payload.Tombstone);

    private MemtableView Apply(IEnumerable<int> keys, ReadOnlySpan<byte> payload)
    {
        MemtableView view = default;
        foreach (byte[] key in keys.Select(KeyOf))
        {
            view = _memtable.Write(key, BloomFilter.HashOf(key), payload, default, isNew: false);
        }

        return view;
    }
}
