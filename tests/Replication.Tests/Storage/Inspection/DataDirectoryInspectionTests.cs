using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Storage.Migration;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Storage.Inspection;

[Trait("Size", "Large")]
public sealed class DataDirectoryInspectionTests : IAsyncLifetime
{
    private const int Puts = 40;
    private static readonly string Group = GroupId.FromName(Store).ToString();
    private readonly InMemoryFileSystem _disk = new();
    private InMemoryFileSystem _killed = new();

    /// <summary>A node that has checkpoints and entries behind them; stopped, and as a loss of power leaves
    /// it.</summary>
    public async ValueTask InitializeAsync()
    {
        await using ReplicaHost host = await new TestCluster(InMemory(1))
        {
            NewDisk = _ => _disk,
            Configure = options => options.CheckpointLogBytes = 64 << 10,
            Define = node => node.ReplicatedLogs.Clear(),
        }.StartNodeAsync(1);
        for (int i = 0; i < Puts; i++)
        {
            byte[] value = new byte[10_000];
            new Random(i).NextBytes(value);
            await host.KeyValueStore(Store).PutAsync(Bytes($"key{i}"), value);
        }

        await Wait.UntilAsync(() => host.Status(Store).CheckpointId.Index.Value >= Puts / 2);

        Assert.Contains("locked", Assert.Throws<DataDirectoryException>(
            () => DataDirectoryInspection.Read(_disk)).Message, StringComparison.Ordinal);
        _killed = _disk.CrashClone();
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Fact]
    public void It_says_what_a_sound_directory_holds()
    {
        DataDirectoryInspection found = DataDirectoryInspection.Read(_disk, Store, "other");

        Assert.Empty(found.Findings);
        Assert.Equal(new NodeId(1), found.Identity.NodeId);
        Assert.Equal(1, found.Incarnation);
        Assert.Equal(["(catalog)", Store], found.Groups.Select(each => each.Name));
        GroupInspection group = found.Groups[1];
        Assert.Equal(Puts + 2, group.Last.Index.Value);
        Assert.InRange(group.Committed.Index.Value, 6, Puts + 2);
        Assert.True(group.Committed.Index >= group.Base.Index);
        Assert.Equal(group.Last.Term, group.HardState.CurrentTerm);
        Assert.Equal([new NodeId(1)], group.Membership.Members.Select(member => member.Id));
        Assert.Equal(Store, DataDirectoryInspection.Read(_disk).Groups[1].Name);
    }

    [Fact]
    public void It_finds_a_changed_byte_in_every_file_that_counts()
    {
        string state = $"groups/{Group}";
        foreach (string file in TablesOf(_killed).Concat(["wal/log.0", $"{state}/manifest"]))
        {
            InMemoryFileSystem damaged = _killed.CrashClone();
            Flip(damaged, file, 80);

            DataDirectoryInspection found = DataDirectoryInspection.Read(damaged, Store);

            Assert.True(found.IsDamaged, file);
            Assert.Contains(found.Findings, finding => finding.File == file);
            Assert.Equal(found.Findings, DataDirectoryInspection.Repair(damaged, Store).Findings);
            Assert.Equal(found.Findings, DataDirectoryInspection.Read(damaged, Store).Findings);
        }

        Flip(_killed, IdentityFile.Name, 20);
        Assert.Equal(IdentityFile.Name,
            Assert.Throws<StorageCorruptedException>(() => DataDirectoryInspection.Read(_killed)).File);
    }

    [Fact]
    public void A_checkpoint_without_the_log_that_belongs_to_it_is_damage()
    {
        foreach (string name in _killed.List("wal"))
        {
            _killed.Delete($"wal/{name}");
        }

        // The catalog has a finding too if it has written a checkpoint by now.
        FileFinding finding = Assert.Single(
            DataDirectoryInspection.Read(_killed, Store).Findings,
            found => !found.Description.Contains("Group (catalog)", StringComparison.Ordinal));
        Assert.Equal(FileFindingKind.Damage, finding.Kind);
        Assert.Contains("files of this data directory are missing", finding.Description, StringComparison.Ordinal);

        using (DataDirectory directory = DataDirectory.Open(_killed, ClusterId, new NodeId(1)))
        {
            directory.TryAcceptPeer(new NodeId(2), Guid.NewGuid(), BootHistory.None);
        }

        Assert.Contains("holds no write-ahead log", Assert.Throws<DataDirectoryException>(
            () => DataDirectoryInspection.Read(_killed)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Each_missing_or_damaged_table_is_reported_and_so_is_a_missing_manifest()
    {
        string[] tables = TablesOf(_disk);
        _disk.Delete(tables[0]);
        Flip(_disk, tables[1], 80);

        Assert.Equal(tables[..2], DataDirectoryInspection.Read(_disk).Findings.Select(found => found.File));

        _disk.Delete($"groups/{Group}/manifest");
        FileFinding finding = Assert.Single(DataDirectoryInspection.Read(_disk).Findings);
        Assert.Equal((FileFindingKind.Damage, $"groups/{Group}/manifest"), (finding.Kind, finding.File));
    }

    [Fact]
    public void What_a_crash_left_is_told_from_damage_and_removed()
    {
        using (IFile log = _killed.Open("wal/log.0", FileOpenMode.Existing))
        {
            log.Write(AlignUp(EndOf(log)), [0xA5, 0xA5, 0xA5]);
        }

        _killed.Open("peers.tmp", FileOpenMode.New).Dispose();

        DataDirectoryInspection found = DataDirectoryInspection.Repair(_killed, Store);

        Assert.False(found.IsDamaged);
        Assert.Equal(["peers.tmp", "wal/log.0"], found.Findings.Select(finding => finding.File));
        Assert.Equal([FileFindingKind.Leftover, FileFindingKind.TornTail], found.Findings.Select(f => f.Kind));
        DataDirectoryInspection after = DataDirectoryInspection.Read(_killed, Store);
        Assert.Empty(after.Findings);
        Assert.Equal(found.Groups.Select(group => group.Last), after.Groups.Select(group => group.Last));
    }

    [Fact]
    public void What_is_no_data_directory_is_refused_and_stays_empty()
    {
        InMemoryFileSystem empty = new();
        Assert.Contains("not an initialized data directory", Assert.Throws<DataDirectoryException>(
            () => DataDirectoryInspection.Read(empty)).Message, StringComparison.Ordinal);
        Assert.Empty(empty.List(string.Empty));
    }

    private static string[] TablesOf(InMemoryFileSystem disk)
    {
        using StoredTables stored = new(disk, $"groups/{Group}");
        return [.. stored.ReadManifest()!.AllTables.Where(table => !table.Info.IsInline).Select(table => table.Path)];
    }

    private static void Flip(InMemoryFileSystem disk, string path, long offset)
    {
        using IFile file = disk.Open(path, FileOpenMode.Existing);
        Span<byte> one = stackalloc byte[1];
        Assert.Equal(1, file.Read(offset, one));
        one[0] ^= 1;
        file.Write(offset, one);
        file.Sync();
    }

    private static long AlignUp(long offset) => (offset + 4095) / 4096 * 4096;

    private static long EndOf(IFile file)
    {
        byte[] content = new byte[file.Length];
        file.Read(0, content);
        return Array.FindLastIndex(content, value => value != 0) + 1;
    }
}
