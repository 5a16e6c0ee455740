using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Tests.Storage.Wal;

/// <summary>Entries that are written again so that the segments of their first records can go.</summary>
public class CopiedEntryTests
{
    private static readonly GroupId Idle = new(1);
    private static readonly GroupId Busy = new(2);
    private readonly InMemoryFileSystem _disk = new();

    [Fact]
    public void Their_segments_go_and_they_stay_with_what_is_behind_them()
    {
        using WriteAheadLog log = Open(_disk);
        RecordLocation[] old = Flush(log, batch => AppendIdle(batch, 1, 4));
        Fill(log);
        Flush(log, batch => AppendIdle(batch, 5, 6));
        RecordLocation[] copies = Flush(log, batch => CopyIdle(batch, old, 1, 4));
        Assert.Contains("log.0", _disk.List("wal"));

        Flush(log, batch => batch.Release(Idle, copies[0].Address));

        Assert.DoesNotContain("log.0", _disk.List("wal"));
        AssertIdle("one two three four five six");
    }

    [Fact]
    public void A_crash_between_two_parts_of_them_loses_and_doubles_nothing()
    {
        using WriteAheadLog log = Open(_disk);
        RecordLocation[] old = Flush(log, batch => AppendIdle(batch, 1, 4));
        Fill(log);
        Flush(log, batch => CopyIdle(batch, old, 1, 2));
        AssertIdle("one two three four");

        // The copies of the first part are in front of a new entry, those of the second behind it.
        Flush(log, batch => AppendIdle(batch, 5, 5));
        Flush(log, batch => CopyIdle(batch, old, 3, 4));
        Flush(log, batch => batch.Release(Idle, old[3].Address + 8192));

        Assert.DoesNotContain("log.0", _disk.List("wal"));
        AssertIdle("one two three four five");
    }

    [Fact]
    public void What_was_voided_after_it_was_copied_never_comes_back()
    {
        using WriteAheadLog log = Open(_disk);
        RecordLocation[] old = Flush(log, batch => AppendIdle(batch, 1, 4));
        Flush(log, batch => CopyIdle(batch, old, 1, 4));
        Flush(log, batch =>
        {
            batch.Truncate(Idle, new LogIndex(3));
            batch.Append(Idle, Entry(2, 3, "other"));
        });

        AssertIdle("one two other");
    }

    [Fact]
    public void Copies_that_are_missing_are_noticed()
    {
        using WriteAheadLog log = Open(_disk);
        RecordLocation[] old = Flush(log, batch => AppendIdle(batch, 1, 4));
        Fill(log);
        Flush(log, batch => CopyIdle(batch, old, 1, 2));
        Flush(log, batch => CopyIdle(batch, old, 4, 4));
        Flush(log, batch => batch.Release(Idle, old[3].Address + 8192));

        StorageCorruptedException error =
            Assert.Throws<StorageCorruptedException>(() => Open(_disk.CrashClone()).Dispose());
        Assert.Contains("entry 3 has no record", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(2, 2, "was found where the log has 1/2")]
    [InlineData(1, 1L << 40, "more than the log could hold")]
    public void A_copy_of_what_the_log_never_held_is_refused(long term, long index, string message)
    {
        using WriteAheadLog log = Open(_disk);
        Flush(log, batch => AppendIdle(batch, 1, 4));
        Flush(log, batch => batch.Copy(Idle, Entry(term, index, "stray"), 0));

        StorageCorruptedException error =
            Assert.Throws<StorageCorruptedException>(() => Open(_disk.CrashClone()).Dispose());
        Assert.Contains(message, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_log_is_to_be_cleaned_from_a_length_on_that_depends_on_what_is_needed()
    {
        using WriteAheadLog log = Open(_disk);
        while (log.CleanBelow == 0)
        {
            Assert.InRange(log.RetainedBytes, 0, WriteAheadLog.SegmentsMax * 8192);
            Flush(log, batch => batch.Append(Busy, Entry(1, 1, new string('x', 300))));
        }

        Assert.Equal(4 * 8192, log.CleanBelow);
        log.NeedMore(3 * 8192);
        Assert.Equal(0, log.CleanBelow);
        while (log.CleanBelow == 0)
        {
            Assert.InRange(log.RetainedBytes, 0, WriteAheadLog.SpanPerNeed * 3 * 8192);
            Flush(log, batch => batch.Append(Busy, Entry(1, 1, new string('x', 300))));
        }

        log.NeedMore(-8192);
        Assert.Equal(6 * 8192, log.CleanBelow);
    }

    private static readonly string[] Words = ["one", "two", "three", "four", "five", "six"];

    private static void AppendIdle(WalBatch batch, int first, int last)
    {
        for (int index = first; index <= last; index++)
        {
            batch.Append(Idle, Entry(1, index, Words[index - 1]));
        }
    }

    private static void CopyIdle(WalBatch batch, RecordLocation[] old, int first, int last)
    {
        for (int index = first; index <= last; index++)
        {
            batch.Copy(Idle, Entry(1, index, Words[index - 1]), old[index - 1].Address);
        }
    }

    // The other group fills segments and gives them up.
    private static void Fill(WriteAheadLog log)
    {
        for (int i = 1; i <= 50; i++)
        {
            int index = i;
            Flush(log, batch => batch.Append(Busy, Entry(1, index, new string('x', 300))));
        }

        Flush(log, batch => batch.Compact(Busy, new LogId(new Term(1), new LogIndex(50)), default, long.MaxValue));
    }

    private void AssertIdle(string expected)
    {
        using WriteAheadLog recovered = Open(_disk.CrashClone());
        List<RecoveredEntry> entries = recovered.Recovered[Idle].Entries;
        Assert.Equal(expected.Split(' '), entries.Select(entry =>
            System.Text.Encoding.UTF8.GetString(recovered.Read(entry.Location).Payload.Span)));
        Assert.Equal(Enumerable.Range(1, entries.Count), entries.Select(entry => (int)entry.Id.Index.Value));
    }

    private static WriteAheadLog Open(IFileSystem disk) => WriteAheadLog.Open(
        new SegmentRecordLogFactory(),
        disk,
        new RecordLogOptions { Directory = "wal", PageSizeBits = 12, MemorySizeBits = 14, SegmentSizeBits = 13,
            SectorBytes = 512 });

    private static RecordLocation[] Flush(WriteAheadLog log, Action<WalBatch> fill)
    {
        var batch = new WalBatch();
        fill(batch);
        log.Append(batch);
        log.Flush();
        Assert.Null(log.Fault);
        return [.. batch.Locations];
    }

    private static LogEntry Entry(long term, long index, string payload) => new(
        new LogId(new Term(term), new LogIndex(index)),
        EntryKind.Command,
        HybridTimestamp.FromUnixMilliseconds(1000 + index),
        System.Text.Encoding.UTF8.GetBytes(payload));
}
