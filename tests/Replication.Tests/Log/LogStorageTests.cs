using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Tables;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Log;

public sealed class LogStorageTests : IDisposable
{
    private readonly InMemoryFileSystem _files = new();
    private readonly Random _random = new(1);
    private LsmEngine _engine = null!;
    private LogStateMachine _log = null!;
    private TestReplica _replica = null!;
    private long _index;

    public LogStorageTests() => Open();

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Records_leave_memory_at_a_checkpoint_and_a_trim_deletes_their_files()
    {
        Upgrade();
        Append(5000);
        _replica.Checkpoint();
        string[] files = [.. _files.List("group")];

        Assert.Equal(0, _engine.UnwrittenBytes);
        Assert.True(_engine.AppliedNeedsDisk(LogKeys.OfRecord(2500)));
        Assert.Equal(1, _engine.Store.Current.Trees[0].Counts.Keys);
        Assert.InRange(files.Length, 20, 60);

        Trim(4991);
        Assert.Equal((0, true), (_log.Cleanup.Entries, _log.HasReclaimableSpace));
        Assert.InRange(_engine.UnwrittenBytes, 1, 2048);
        _replica.Checkpoint();
        _engine.Compactor.Step();

        Assert.InRange(_files.List("group").Count, 1, 4);
        Assert.Equal(Range(4991, 10), Stored());
    }

    [Fact]
    public void Before_the_upgrade_each_entry_removes_as_many_records_as_older_members_do()
    {
        Append(300);
        Trim(291);
        Assert.Equal((236, 4), (Stored().Length, _log.Cleanup.Entries));
        Apply(_log.Cleanup.Payload!);
        Assert.Equal(172, Stored().Length);

        Upgrade();
        Assert.Equal((10, 0), (Stored().Length, _log.Cleanup.Entries));
    }

    [Fact]
    public void A_log_keeps_working_when_a_custom_engine_wraps_the_built_in_one_for_a_while()
    {
        Append(10);
        Restart(isWrapped: true);
        Append(10);
        Trim(3);
        Restart();
        Append(10);
        Assert.Equal(Range(3, 28), Stored());

        Trim(25);
        Append(10);
        Restart();
        Assert.Equal(Range(25, 16), Stored());
        Trim(35);
        Assert.Equal(Range(35, 6), Stored());
    }

    [Theory]
    [InlineData(10, 14)]
    [InlineData(10, 1000)]
    [InlineData(10, 11)]
    [InlineData(10, 7)]
    [InlineData(long.MaxValue - 4, 7)]
    public void A_switch_to_any_position_leaves_a_log_that_takes_records(long staged, long switched)
    {
        Upgrade();
        Link(new(LinkStep.SetState, 0) { State = GeoState.None with { Role = GeoRole.Standby } });
        Link(new(LinkStep.Stage, 1) { Payload = Records(staged) });
        Link(new(LinkStep.Switch, 1) { Position = At(switched) });
        Restart();
        Link(new(LinkStep.Apply, 1) { Payload = Records(switched + 1), Position = At(switched + 5) });
        Restart();

        Assert.Equal(switched + 5, _log.PublishedHead!.Revision);
        Assert.Contains(switched + 5, Stored());
        Link(new(LinkStep.Switch, 1) { Position = At(0) });
        Link(new(LinkStep.ClearStaged, 1));
        Assert.Equal(0, _engine.BoundsOf(KeySpace.Staging).Count);

        void Link(LinkCommand command) => Apply(command.ToPayload());

        LinkPosition At(long revision) => new(_log.PublishedHead!.Epochs, revision, 1) { FirstKept = 1 };

        static ReadOnlyMemory<byte> Records(long first) => ShippedChange.Encode(
            [.. Range(first, 5).Select(position => new ShippedChange(position, new(1), default, new byte[1], false))]);
    }

    private static long[] Range(long first, int count) => [.. Enumerable.Range(0, count).Select(at => first + at)];

    private void Open(bool isWrapped = false)
    {
        _engine = (LsmEngine)new LsmEngineFactory(new TableSizes { TableBytes = 16 << 10, InlineBytes = 256 })
            .Open(_files, new SegmentRecordLogFactory(), "group", new());
        _log = new(isWrapped ? new RevisionGateTests.CustomEngine(_engine) : _engine, _files);
        _replica = new(_log);
    }

    private void Restart(bool isWrapped = false)
    {
        _replica.Checkpoint();
        _replica.Dispose();
        Open(isWrapped);
    }

    private long[] Stored()
    {
        using IKeyValueSnapshot state = _engine.CaptureSnapshot();
        return [.. state.Scan(LogKeys.OfRecord(0), default).Select(record => LogKeys.PositionOf(record.Key.Span))];
    }

    private void Upgrade() => Apply(new LogUpkeep(1, 7) { Format = GroupFormat.Upgraded }.ToPayload());

    private void Trim(long before) =>
        Apply(LogCommandCodec.TrimPayload(CommandEnvelope.ForCommand(default), before, new ExactBufferWriter()));

    private void Append(int count)
    {
        byte[] record = new byte[100];
        for (int i = 0; i < count; i++)
        {
            _random.NextBytes(record);
            Apply(LogCommandCodec.AppendPayload(CommandEnvelope.ForCommand(default), record, new ExactBufferWriter()));
        }
    }

    private void Apply(byte[] payload)
    {
        _index++;
        _replica.Apply(TestReplica.Entry(_index, _index, payload));
    }
}
