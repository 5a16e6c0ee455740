using Replication.Groups.Snapshots;
using Replication.Hosting;

namespace Replication.Tests.Groups.Snapshots;

public sealed class SnapshotFileCheckTests
{
    private static readonly LogId Id = new(new Term(1), new LogIndex(7));
    private readonly InMemoryFileSystem _disk = new();

    public SnapshotFileCheckTests() =>
        SnapshotFile.Write(_disk, "file", Id, default, state => state.Write(new byte[1 << 20]));

    [Fact]
    public void A_file_is_read_in_steps()
    {
        SnapshotFileCheck check = new(_disk, "file");
        int steps = 0;
        for (; !check.IsDone; steps++)
        {
            check.Advance(1);
        }

        Assert.True(steps > 1);
        Assert.Equal(Id, check.File!.Value.Id);
    }

    [Fact]
    public void Between_two_steps_the_file_is_not_open()
    {
        SnapshotFileCheck check = new(_disk, "file");
        check.Advance(1);
        Assert.False(check.IsDone);

        _disk.Delete("file");

        Assert.Throws<StorageFailedException>(() => check.Advance(1));
    }
}
