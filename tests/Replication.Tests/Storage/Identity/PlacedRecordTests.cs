using Replication.Groups.Moving;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Tests.Storage.Identity;

public sealed class PlacedRecordTests
{
    private const string Path = "catalog/000000000000004d";

    // Id, kind, name, type, founders, catalog flag and epoch; generation, absence and freed flag; the freed log.
    private const string Fixture = "4D00000000000000" + "01" + "0173" + "00" + "050000009401909000" + "00" + "02000000"
        + "0300000000000000" + "0400000000000000" + "01"
        + "0700000000000000" + "06000000" + "0500000000000000" + "0800000000000000" + "0900000000000000" + "0A000000";

    [Fact]
    public void The_record_of_a_freed_group_keeps_its_format()
    {
        GroupRecord record = new(new GroupId(77), "s", GroupKind.KeyValueStore)
        {
            Founders = Membership.None,
            IsFromCatalog = true,
            Epoch = 2,
            IsPlaced = true,
            Generation = 3,
            AbsentAt = new LogIndex(4),
            IsFreed = true,
            Freed = new(new(new Term(7), new NodeId(6)), new(new Term(5), new LogIndex(8)), new LogIndex(9), 10),
        };
        InMemoryFileSystem disk = new();
        GroupCatalog.Write(disk, record);

        Assert.Equal(Fixture, Convert.ToHexString(AtomicFile.Read(disk, Path, 4)));
        Assert.Equal([record], GroupCatalog.Read(disk));
    }

    [Fact]
    public void A_start_makes_a_record_durable_before_it_acts_on_it()
    {
        InMemoryFileSystem disk = new();
        GroupRecord live = new(new GroupId(77), "s", GroupKind.KeyValueStore) { IsPlaced = true };
        GroupCatalog.Write(disk, live with { IsFreed = true });
        disk.Rename(Path, "catalog/next");
        GroupCatalog.Write(disk, live);
        disk.Rename("catalog/next", Path);
        using WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), disk, new() { Directory = "wal" });
        Assert.False(GroupCatalog.Read(disk.CrashClone())[0].IsFreed);

        FreeCommand.FinishInterrupted(log, disk, GroupCatalog.Read(disk));
        Assert.True(GroupCatalog.Read(disk.CrashClone())[0].IsFreed);
    }
}
