using Microsoft.Extensions.Time.Testing;
using Replication.Groups.Persistence;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Records;
using Replication.Storage.Wal;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Hosting;

/// <summary>What a start after a crash must read and apply again.</summary>
public sealed class RestartWorkTests
{
    private const int SegmentBytes = 1 << 16;
    private const int PageBytes = 1 << 12;
    private static readonly RecordLogOptions Options = new()
    {
        Directory = "wal",
        PageSizeBits = 12,
        MemorySizeBits = 13,
        SegmentSizeBits = 16,
        SectorBytes = 512,
    };

    [Fact]
    public void A_start_reads_recycled_segments_once()
    {
        InMemoryFileSystem disk = new();
        using SegmentRecordLog log = SegmentRecordLog.Open(disk, Options, new NoVisitor(), out _);
        while (log.TailAddress < 8 * SegmentBytes)
        {
            long address = log.Append(new byte[1000], default);
            log.Flush();
            log.TruncatePrefix(address);
        }

        long bytesRead = 0;
        InterceptingFileSystem crashed = new(disk.CrashClone(), _ => { }) { HasRead = (_, n) => bytesRead += n };
        int segments = crashed.List("wal").Count(name => name != LogStateFile.Name);

        SegmentRecordLog.Open(crashed, Options, new NoVisitor(), out RecordLogReport report).Dispose();

        Assert.InRange(bytesRead, SegmentBytes, (segments * SegmentBytes) + (2 * PageBytes));
        Assert.Null(report.CutFile);
    }

    [Fact]
    public async Task The_hint_follows_a_log_that_is_never_idle()
    {
        InMemoryFileSystem disk = new();
        MonotonicClock stopped = new(new FakeTimeProvider());
        using WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), disk, Options);
        WalLoop loop = new(log, Options, stopped, _ => { });
        PersistBatch batch = new(new LoopInbox(stopped));
        for (int index = 1; index <= 100; index++)
        {
            LogId id = new(new Term(1), new LogIndex(index));
            batch.Wal.Append(new GroupId(1), new LogEntry(id, EntryKind.Command, default, new byte[1000]));
        }

        loop.Start([]);
        loop.Inbox.Post(batch);
        await Wait.UntilAsync(() => log.DurableAddress > SegmentBytes);
        await loop.StopAsync();

        using LogStateFile state = LogStateFile.Open(disk.CrashClone(), "wal")!;
        Assert.Equal(log.DurableAddress, state.State.DurableAddress);
    }

    [Fact]
    public async Task Overwrites_of_rows_on_disk_start_a_checkpoint_long_before_the_memtable_is_full()
    {
        const int CheckpointBytes = 256 << 10;
        using SingleNode node = new();
        KeyValueBatch rows = new();
        for (int key = 0; key < 500; key++)
        {
            rows.Put(BitConverter.GetBytes(key), new byte[8]);
        }

        await WriteUntilCheckpointedAsync(rows, new KeyValueBatch().Put(new byte[1], new byte[3 * CheckpointBytes]));

        await WriteUntilCheckpointedAsync(rows);

        async Task WriteUntilCheckpointedAsync(params KeyValueBatch[] batches)
        {
            await using ReplicaHost host = await node.StartAsync(definition =>
            {
                definition.Options.CheckpointLogBytes = CheckpointBytes;
                definition.KeyValueStores.Add("x");
            });
            foreach (KeyValueBatch batch in batches)
            {
                await Wait.UntilAsync(async () =>
                    (await host.KeyValueStore("x").TryWriteAsync(batch)).Outcome == WriteOutcome.Committed);
            }

            LogIndex last = (await host.KeyValueStore("x").GetAsync(batches[^1].Operations[0].Key)).Version;
            await Wait.UntilAsync(() => host.Status("x").CheckpointId.Index >= last);
        }
    }

    private sealed class NoVisitor : IRecordVisitor
    {
        public void Visit(long address, ReadOnlySpan<byte> payload)
        {
        }
    }
}
