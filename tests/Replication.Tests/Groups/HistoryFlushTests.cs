using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Files;
using Replication.Storage.Tables;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Groups;

public sealed class HistoryFlushTests
{
    private const int LimitBytes = 128 << 10;

    private readonly SteppedCluster _cluster = new(nodes: 1, settings: boot => new()
    {
        BootId = boot,
        CheckpointLogBytes = LimitBytes,
        Snapshots = new() { DiskReserveBytes = SteppedCluster.DiskReserveBytes },
    });

    public HistoryFlushTests()
    {
        Node.OpenMachine = () =>
        {
            Engine = (LsmEngine)new LsmEngineFactory(new() { TableBytes = 64 << 10, InlineBytes = 0 })
                .Open(Node.Files, new SegmentRecordLogFactory(), "store", new() { IsRepairedByOwner = true });
            return new SessionedStateMachine(new KvStateMachine(Engine, Node.Files));
        };
        Restart();
        Commit(StoreCommand.Of(StoreCommandKind.Upgrade, 7, 0, 1024, 64 << 20, 0, 8 << 20, 10).ToPayload());

        // The first checkpoint comes early, to keep the members apart.
        OverwriteUntil(() => Engine.CheckpointId != LogId.Zero);
    }

    private LsmEngine Engine { get; set; } = null!;

    private SteppedNode Node => _cluster.Nodes[0];

    [Fact]
    public void A_checkpoint_covers_twice_as_much_as_the_memtables_ever_hold()
    {
        (LogId first, long before) = (Engine.CheckpointId, Engine.TotalMemtableBytes);

        OverwriteUntil(() => Engine.CheckpointId != first);

        Assert.InRange(Engine.TotalMemtableBytes - before, 2 * LimitBytes, 3 * LimitBytes);
    }

    [Fact]
    public void A_crash_after_a_flush_replays_the_same_history()
    {
        OverwriteUntil(() => Engine.HasFlushedHistory);
        byte[] history = ReadHistory();

        Restart();

        Assert.Equal(history, ReadHistory());
    }

    [Fact]
    public void A_checkpoint_lists_the_flushed_history_once_writes_end()
    {
        OverwriteUntil(() => Engine.HasFlushedHistory);
        byte[] history = ReadHistory();

        _cluster.RunFor(6);

        Assert.Equal((Node.Status.AppliedId, false), (Engine.CheckpointId, Engine.HasFlushedHistory));
        Restart();
        Assert.Equal(history, ReadHistory());
    }

    [Fact]
    public void A_requested_checkpoint_is_not_postponed()
    {
        OverwriteUntil(() => Engine.HasFlushedHistory);

        Node.Post(new CheckpointCommand(Node.Group));
        _cluster.RunFor(0.1);

        Assert.Equal(Node.Status.AppliedId, Engine.CheckpointId);
    }

    [Fact]
    public void A_nearly_full_disk_gets_only_whole_checkpoints()
    {
        long freeBytes = (SteppedCluster.DiskReserveBytes / 16 * 17) + (4 * LimitBytes);
        Node.Disk.CapacityBytes -= Node.Disk.GetFreeBytes() - freeBytes;
        _cluster.RunFor(2);
        LogId first = Engine.CheckpointId;

        OverwriteUntil(() => Engine.HasFlushedHistory || Engine.CheckpointId != first);

        Assert.False(Engine.HasFlushedHistory);
    }

    [Fact]
    public void Damaged_history_that_no_checkpoint_lists_is_rebuilt_from_the_log()
    {
        OverwriteUntil(() => Engine.HasFlushedHistory);
        byte[] history = ReadHistory();
        Table segment = Engine.Published.Current.Spilled!.AllTables.First();
        using (IFile file = Node.Files.Open(segment.Path, FileOpenMode.Existing))
        {
            file.Write(TableFormat.HeaderBytes, "damage"u8);
        }

        Assert.Throws<StorageCorruptedException>(ReadHistory);
        _cluster.RunFor(10);

        Assert.Null(Node.Group.Repair!.Damage);
        Assert.Equal(history, ReadHistory());
        Assert.DoesNotContain(FilePath.Name(segment.Path), Node.Files.List("store"));
    }

    [Theory]
    [InlineData(60_000, 20, 40, 0, 9, true)]
    [InlineData(120_000, 40, 16, 60, 9, true)]
    [InlineData(120_000, 48, 7, 80, 9, false)]
    [InlineData(120_000, 49, 15, 60, 0, false)]
    [InlineData(300_000, 20, 44, 0, 0, false)]
    [InlineData(45_000, 14, 28, 0, 22, false)]
    [InlineData(1_000, 1, 63, 0, 0, false)]
    public void A_flush_must_free_memory_and_keep_the_replay_cheap(
        long writes, long rowMiB, long historyMiB, long flushedMiB, long readMiB, bool isFavored)
    {
        UnflushedWrites unflushed = new(writes, rowMiB << 20, historyMiB << 20, flushedMiB << 20, readMiB << 20);

        Assert.Equal(isFavored, unflushed.FavorsHistoryFlush(limitBytes: 64 << 20, minFileBytes: 1 << 20));
    }

    private void OverwriteUntil(Func<bool> condition)
    {
        for (int round = 0; !condition(); round++)
        {
            Assert.InRange(round, 0, 200);
            string value = $"{round:D256}";
            Commit(TestReplica.Command([.. Enumerable.Range(0, 4).Select(key => TestReplica.Put($"{key}", value))]));
            Assert.InRange(Engine.UnwrittenBytes, 0, LimitBytes + (8 << 10));
        }
    }

    private void Commit(byte[] payload)
    {
        TestProposal proposal = new() { Group = Node.Group, Payload = payload };
        Node.Post(proposal);
        Assert.True(_cluster.RunUntil(() => proposal.IsCommitted));
    }

    private void Restart()
    {
        _cluster.Kill(Node);
        Node.Start();
        _cluster.ElectLeader();
        _cluster.RunFor(1);
    }

    private byte[] ReadHistory()
    {
        using EngineSnapshot state = Engine.Published.Capture(ReadMode.Uncached);
        return [.. state.Rows(KeySpace.System, default, default).SelectMany(at => state.RecordOf(at).Value.ToArray())];
    }
}
