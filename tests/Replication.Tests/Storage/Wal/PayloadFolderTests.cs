using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Caching;
using Replication.Storage.Files;
using Replication.Storage.Payloads;
using Replication.Storage.Tables;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;
using Replication.Tests.Encrypting;

namespace Replication.Tests.Storage.Wal;

[Trait("Size", "Large")]
public sealed class PayloadFolderTests
{
    private const int Large = 300 << 10;

    private readonly Dictionary<long, GroupPayloads> _groups = [];
    private readonly Dictionary<long, long> _last = [];

    [Theory]
    [InlineData(1, 1, 100, 1)]
    [InlineData(1, 1, 64 << 10, 1)]
    [InlineData(1, 1, Large, 2)]
    [InlineData(1, 20, 16 << 10, 2)]
    [InlineData(PayloadFolder.MaxFilesPerFlush, 1, Large, PayloadFolder.MaxFilesPerFlush + 1)]
    [InlineData(PayloadFolder.MaxFilesPerFlush + 1, 1, Large, 1)]
    public void Small_records_and_many_groups_share_one_sync(int groups, int entries, int bytes, int syncs)
    {
        FaultyFileSystem disk = new(new InMemoryFileSystem());
        using WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), disk, new() { Directory = "wal" });
        int before = disk.Calls.Count;
        WalBatch[] batches =
            [.. Enumerable.Range(0, groups * entries).Select(number => Append(log, 1 + (number % groups), bytes))];

        log.Flush();

        Assert.Equal(syncs, disk.Calls.Skip(before).Count(call => call.Operation == FileOperation.Sync));
        Assert.All(batches, batch => Assert.Equal(
            batch.Operations[0].Entry.Payload.ToArray(), log.Read(batch.Locations[0]).Payload.ToArray()));
    }

    [Theory]
    [InlineData(DiskError.InputOutput)]
    [InlineData(DiskError.NoSpace)]
    public void After_a_failure_of_any_call_every_acknowledged_entry_is_there(DiskError error)
    {
        for (int call = 0; ; call++)
        {
            SimulatedDisk disk = new(1);
            FaultyFileSystem faulty = new(disk);
            List<LogEntry> acknowledged = [];
            _groups.Clear();
            _last.Clear();
            using (WriteAheadLog log = Open(faulty))
            {
                FileFault fault = faulty.FailOn(made => made.Operation != FileOperation.Read, call, error);
                for (int i = 0; i < 3 && log.Fault is null; i++)
                {
                    WalBatch batch = Append(log, group: 1, Large);
                    batch.Completed = (_, failure) => acknowledged.AddRange(
                        failure is null ? [batch.Operations[0].Entry] : []);
                    log.Flush();
                }

                if (fault.Hit is null)
                {
                    Assert.InRange(call, 12, 100);
                    return;
                }

                Assert.IsType<StorageFailedException>(log.Fault);
            }

            using WriteAheadLog after = Open(disk.DurableImage());
            LogEntry[] found = [.. after.Recovered.Values.SelectMany(group => group.Entries)
                .Select(entry => after.Read(entry.Location))];
            Assert.Equal(
                acknowledged.Select(entry => entry.Payload.ToArray()),
                found.Take(acknowledged.Count).Select(entry => entry.Payload.ToArray()));
        }
    }

    [Fact]
    public void A_start_keeps_the_files_of_live_entries_and_never_appends_to_them()
    {
        InMemoryFileSystem disk = new();
        using (WriteAheadLog log = Open(disk))
        {
            Append(log, group: 1, Large);
            Append(log, group: 2, Large);
            log.Flush();
        }

        byte[] kept = Marker.TryRead(disk, Files(disk)[0]);
        AtomicFile.Replace(disk, new PayloadName(new(1), 0, 7).PathIn("wal"), "no record refers to it"u8);
        _groups.Clear();
        using WriteAheadLog after = Open(disk, removed: new GroupId(2));
        Assert.Single(Files(disk));

        Append(after, group: 1, Large);
        after.Flush();

        Assert.Equal(2, Files(disk).Length);
        Assert.Equal(kept, Marker.TryRead(disk, Files(disk)[0]));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    [Trait("Files", "Posix")]
    public void A_file_that_is_deleted_or_cut_while_it_grows_is_reported_and_replaced(bool isCut, bool isAdopted)
    {
        InMemoryFileSystem disk = new();
        using WriteAheadLog log = Open(disk);
        WalBatch first = Append(log, group: 1, Large);
        log.Flush();
        PayloadFile lost = first.Large[0].Entry.File!;
        if (isCut)
        {
            using IFile file = disk.Open(lost.Path, FileOpenMode.Existing);
            file.SetLength(100);
        }
        else
        {
            disk.Delete(lost.Path);
        }

        if (isAdopted)
        {
            Assert.Null(lost.TryAdopt(new TableFolder(disk, "group", new BlockCache(1 << 10), new())));
            Assert.False(lost.IsLinkRefused);
        }

        WalBatch next = Append(log, group: 1, Large);
        log.Flush();

        Assert.Equal((null, lost.Path), (log.Fault, log.Repair.DamagedFile));
        Assert.Equal(next.Operations[0].Entry.Payload.ToArray(), log.Read(next.Locations[0]).Payload.ToArray());
    }

    [Fact]
    public void Files_that_only_a_few_entries_need_make_the_log_clean_them()
    {
        InMemoryFileSystem disk = new();
        using WriteAheadLog log = Open(disk);
        for (int group = 1; group <= 30; group++)
        {
            Append(log, group, Large);
            log.Flush();
            Assert.Equal(group > 26 ? log.DurableAddress : 0, log.CleanBelow);
        }

        log.NeedMore(30 * Large);
        Assert.Equal(0, log.CleanBelow);

        WalBatch release = new();
        release.Release(new(1), log.DurableAddress);
        release.Forget(new(2));
        log.Append(release);
        log.Flush();
        Assert.Equal(28, Files(disk).Length);
    }

    [Fact]
    public void Changed_bytes_of_a_split_payload_are_refused_or_stay_within_bounds()
    {
        InMemoryFileSystem disk = new();
        using WriteAheadLog log = Open(disk);
        WalBatch batch = Append(log, group: 1, Large);
        log.Flush();
        LargeEntry entry = batch.Large[0].Entry;
        byte[] encoded = SplitPayload.Encode(entry.File!.Name, entry.Values, entry.Entry.Payload.Span).ToArray();
        Assert.Equal(entry.Entry.Payload.ToArray(), SplitPayload.Decode(new(1), encoded).Join(disk, "wal"));

        for (int seed = 0; seed < 2000; seed++)
        {
            Random random = new(seed);
            byte[] changed = encoded[..(seed % 4 == 0 ? random.Next(1, encoded.Length) : encoded.Length)];
            changed[random.Next(changed.Length)] = (byte)random.Next(256);

            Exception? error = Record.Exception(() => SplitPayload.Decode(new(1), changed).Join(disk, "wal"));

            Assert.True(error is null or ReplicationException, $"seed {seed}: {error}");
        }
    }

    private static string[] Files(IFileSystem disk) => [.. Marker.Paths(disk, "wal").Where(PayloadName.IsOne)];

    private static WriteAheadLog Open(IFileSystem disk, params GroupId[] removed) => WriteAheadLog.Open(
        new SegmentRecordLogFactory(), disk,
        new() { Directory = "wal", PageSizeBits = 20, MemorySizeBits = 21, SegmentSizeBits = 20 }, removed.ToHashSet());

    // Each payload has two values between other bytes.
    private WalBatch Append(WriteAheadLog log, long group, int bytes)
    {
        _groups.TryAdd(group, new(
            new TableFolder(new InMemoryFileSystem(), "group", new BlockCache(1 << 10), new()),
            (payload, _) => [5..(payload.Length / 2), ((payload.Length / 2) + 3)..^1]));
        long index = _last[group] = _last.GetValueOrDefault(group) + 1;
        LogEntry entry = new(new(new(1), new(index)), EntryKind.Command, default, Marker.Value(bytes, (int)index));
        WalBatch batch = new();
        batch.Append(new(group), entry, _groups[group]);
        log.Append(batch);
        return batch;
    }
}
