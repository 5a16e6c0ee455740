using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Log.Links;
using Replication.Storage.Engine;
using Replication.Tests.Backup;
using Replication.Tests.Geo;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Hosting;

public sealed class RecordedFormatTests : BackupTestBase
{
    [Fact]
    public void The_entries_and_heads_keep_their_bytes_through_a_snapshot_and_a_restart()
    {
        List<byte[]> encoded = [];
        foreach (bool isLog in (bool[])[false, true])
        {
            using TestReplica source = new(isLog), copy = new(isLog);
            source.Apply(1, GateEntry(isLog, isRecorded: true));

            // A deposed leader's entry for format 4 may follow.
            source.Apply(2, GateEntry(isLog, isRecorded: false));
            source.SendTo(copy);
            copy.Install();
            copy.Restart();

            var head = (GroupHead)((IRevisionEngine)copy.Engine).PublishedMetadata!;
            Assert.True(head is { Format: GroupFormat.Recorded, IsUpgraded: true });
            encoded.AddRange([GateEntry(isLog, isRecorded: true), head.Encode()]);
        }

        GoldenFile.AssertEqual("Hosting", "format5.golden.txt", encoded.Select(bytes => Convert.ToHexString(bytes)));
    }

    [Theory]
    [InlineData(GroupFormat.Segmented, (byte)StoreCommandKind.BeginSegment)]
    [InlineData(GroupFormat.Guarded, (byte)StoreCommandKind.UpgradeToGuarded)]
    public void A_later_format_keeps_its_bytes_and_its_segments(byte format, byte kind)
    {
        List<byte[]> encoded = [];
        foreach (bool isLog in (bool[])[false, true])
        {
            byte[] entry = isLog
                ? new LogUpkeep(1, 7) { Format = format }.ToPayload()
                : StoreCommand.Of((StoreCommandKind)kind, 7, 1, 64, 1000, 0, 1000, 6).ToPayload();
            using TestReplica source = new(isLog), copy = new(isLog);
            source.Apply(1, entry);
            source.Apply(2, GateEntry(isLog, isRecorded: true));
            source.SendTo(copy);
            copy.Install();
            copy.Restart();

            var head = (GroupHead)((IRevisionEngine)copy.Engine).PublishedMetadata!;
            Assert.Equal(format, head.Format);
            Assert.True(head is { Segments: [.., { Id: > 0 }] });
            encoded.AddRange([entry, head.Encode()]);
        }

        GoldenFile.AssertEqual(
            "Hosting", $"format{format}.golden.txt", encoded.Select(bytes => Convert.ToHexString(bytes)));
    }

    [Fact]
    public void A_head_of_a_later_format_is_refused()
    {
        byte[] head = new StoreHead { ChunkBytes = 16, IsUpgraded = true, IsRecorded = true }.Encode();
        head[Array.LastIndexOf(head, GroupFormat.Recorded)] = GroupFormat.Guarded + 1;

        Assert.Throws<NewerFormatException>(() => StoreHead.Decode(head));
    }

    [Fact]
    public async Task New_groups_start_in_format_7_and_restored_ones_wait_for_their_own_gate()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(founders: [TestCluster.Member(1)]);
        Source = await cluster.LeaderAsync();
        await WriteAsync(Source);
        Assert.Equal((7, 7), FormatsOf(Source));
        await BackUpAsync();
        await WriteAsync(Source);
        await BackUpAsync(incremental: true);
        InMemoryFileSystem disk = new();
        await RestoreToAsync(disk);

        bool isHeld = true;
        await using TestCluster restored = new() { Configure = options => options.HoldUpgrade = isHeld };
        ReplicaHost host = await restored.StartNodeAsync(1, disk);
        await WriteAsync(host);
        Assert.Equal((6, 6), FormatsOf(host));

        isHeld = false;
        await restored.StopNodeAsync(host);
        host = await restored.StartNodeAsync(1, disk);
        await Wait.UntilAsync(() => FormatsOf(host) == (7, 7));
    }

    [Fact]
    public async Task A_restore_keeps_the_identity_of_its_increments()
    {
        await Store.PutAsync("full", "1");
        await BackUpAsync();

        // This is what a new leader proposes.
        var gate = StoreCommand.Of(StoreCommandKind.BeginSegment, 7, 1, 64, 1000, 0, 1000, 6);
        await Source.FindGroup("kv")!.Client.ProposeAsync(gate.ToPayload(), default);
        long revision = (await Store.PutAsync("increment", "1")).Revision;
        await BackUpAsync(incremental: true);

        ReplicaHost restored = await RestoreAsync();
        await restored.ReadBarrierAsync("kv");

        Assert.Equal(IdsOf(Source), IdsOf(restored));
        Assert.Equal(2, IdsOf(restored).Distinct().Count(id => id > 0));

        long[] IdsOf(ReplicaHost host) => Array.ConvertAll(
            [revision - 1, revision],
            at => HistorySegments.IdAt(host.FindGroup("kv")!.Duties!.Machine.PublishedHead!.Segments, at));
    }

    private static byte[] GateEntry(bool isLog, bool isRecorded) => isLog
        ? new LogUpkeep(1, 7) { Format = isRecorded ? GroupFormat.Recorded : GroupFormat.Upgraded }.ToPayload()
        : StoreCommand.Of(
            isRecorded ? StoreCommandKind.UpgradeToRecorded : StoreCommandKind.Upgrade, 7, 1, 64, 1000, 0, 1000, 6)
            .ToPayload();

    private static async Task WriteAsync(ReplicaHost host)
    {
        await host.KeyValueStore(TestCluster.Store).PutStringAsync("k", "v");
        await host.ReplicatedLog(LogSites.Name).AppendAsync(TestCluster.Bytes("a"));
        await host.ReadBarrierAsync(TestCluster.Store);
        await host.ReadBarrierAsync(LogSites.Name);
    }

    private static (int Store, int Log) FormatsOf(ReplicaHost host) =>
        (host.FindGroup(TestCluster.Store)!.Gate!.Format, host.FindGroup(LogSites.Name)!.Gate!.Format);
}
