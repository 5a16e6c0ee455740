using Replication.Groups.Persistence;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups;

/// <summary>Runs overlapping flushes on real threads.</summary>
public sealed class WalLoopTests
{
    private static readonly RecordLogOptions Options = new() { Directory = "wal", BegunFlushesMax = 3 };

    [Theory]
    [InlineData(1)]
    [InlineData(6)]
    public async Task Every_batch_becomes_durable_until_a_flush_fails(int writers)
    {
        const int Batches = 300;
        InMemoryFileSystem memory = new();
        FaultyDisk disk = new(memory);
        using WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), disk, Options);
        WalLoop loop = new(log, Options, new MonotonicClock(TimeProvider.System), _ => { });
        loop.Start([]);
        try
        {
            await Task.WhenAll(Enumerable.Range(1, writers).Select(group => Task.Run(async () =>
            {
                for (int term = 1; term <= Batches; term++)
                {
                    Assert.Null(await WriteAsync(loop, group, term, mayOverlap: term % 20 != 0));
                }
            })));
            disk.FailsSyncs = true;
            Assert.IsType<StorageFailedException>(await WriteAsync(loop, 1, Batches + 1));
        }
        finally
        {
            await loop.StopAsync();
        }

        using WriteAheadLog after = WriteAheadLog.Open(new SegmentRecordLogFactory(), memory.CrashClone(), Options);
        Assert.Equal(writers, after.Recovered.Values.Count(group => group.HardState.CurrentTerm.Value == Batches));
    }

    [Fact]
    public async Task The_writer_waits_for_no_direct_write_while_flushes_overlap()
    {
        FaultyDisk disk = new(new InMemoryFileSystem());
        RecordLogOptions options = new() { Directory = "wal", BegunFlushesMax = 3, DirectWrites = true };
        using WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), disk, options);
        WalLoop loop = new(log, options, new MonotonicClock(TimeProvider.System), _ => { });
        loop.Start([]);
        try
        {
            int term = 0;
            foreach (bool mayOverlap in (bool[])[false, true, true, false])
            {
                int before = disk.DirectWrites;
                Assert.Null(await WriteAsync(loop, 1, ++term, mayOverlap));
                Assert.Equal(mayOverlap, disk.DirectWrites == before);
            }
        }
        finally
        {
            await loop.StopAsync();
        }
    }

    private static Task<Exception?> WriteAsync(WalLoop loop, int group, int term, bool mayOverlap = true)
    {
        TaskCompletionSource<Exception?> ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        PersistBatch batch = new(new SteppedInbox()) { MayOverlap = mayOverlap };
        batch.Wal.Completed = (_, error) => ended.SetResult(error);
        batch.Wal.SetHardState(new GroupId(group), new HardState(new Term(term), NodeId.None));
        loop.Post(batch);
        return ended.Task.WaitAsync(TimeSpan.FromMinutes(2));
    }
}
