using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Salvage;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;

namespace Replication.Grpc.Tests.Continuity;

public sealed class RestoredCopyReplayTests
{
    [Fact]
    public void A_copy_that_gets_its_first_entry_after_a_recovery_does_not_serve()
    {
        Term recovered = new(10_000_000_001);
        GroupReport report = new("c");

        LogHead head =
            Replay(new(recovered, new(1)), new LogUpkeep(2, 7) { Format = GroupFormat.Upgraded }.ToPayload(), report);

        Assert.True(head.Geo.IsRestoring);
        Assert.Contains("serves nothing", Assert.Single(report.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public void Salvage_keeps_the_later_writes_of_a_copy_that_lost_its_manifest()
    {
        byte[] append =
            LogCommandCodec.AppendPayload(CommandEnvelope.ForCommand(default), "x"u8, new ExactBufferWriter());

        LogHead head = Replay(new(new(1), new(100)), append, new("c"));

        Assert.Equal((true, 2), (head.IsPrimary, head.Bounds.Next));
    }

    private static LogHead Replay(LogId id, byte[] payload, GroupReport report)
    {
        using var engine = (LsmEngine)new LsmEngineFactory().Open(
            new InMemoryFileSystem(), new SegmentRecordLogFactory(), "c", new() { ValueCacheBytesMax = 16 << 20 });
        GroupRecord record = new(new(1), "c", GroupKind.ReplicatedLog) { Origin = new("events", 1, 1) };
        LogEntry entry = new(id, EntryKind.Command, new(1000), payload);
        new LogRebuild(engine, record, report)
            .Run(null, [entry], id.Index.Value, new(id.Term, id.Index.Next()), Membership.None);
        return LogHead.Decode(engine.CheckpointMetadata);
    }
}
