using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Tests.Hosting;

public sealed class StrayFileTests : IDisposable
{
    private readonly SingleNode _node = new();

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("lost+found")]
    [InlineData(".snapshot")]
    [InlineData(".fseventsd")]
    [InlineData("System Volume Information")]
    public async Task A_fresh_volume_is_empty(string entry)
    {
        _node.Files.CreateDirectory(entry);

        Assert.Empty(_node.Files.List(""));
        Assert.Equal(1, await _node.RunAsync(GroupKind.KeyValueStore, [5]));
    }

    [Fact]
    public void An_interrupted_initialization_can_be_repeated_but_unrelated_files_prevent_it()
    {
        Array.ForEach(["lock", "identity.tmp", ".profile"], name => File.WriteAllText($"{_node.Root}/{name}", ""));
        Assert.Throws<DataDirectoryException>(_node.Initialize);
        _node.Files.Delete(".profile");

        Assert.False(DataDirectory.IsInitialized(_node.Files));
        Assert.True(DataDirectory.IsInitialized(_node.Initialize()));
    }

    [Fact]
    public async Task A_fresh_volume_in_place_of_the_write_ahead_log_is_refused_at_every_start()
    {
        await _node.RunAsync(GroupKind.KeyValueStore, [5]);
        _node.Files.DeleteDirectory("wal");
        _node.Files.CreateDirectory("wal/lost+found");

        for (int attempt = 0; attempt < 3; attempt++)
        {
            await Assert.ThrowsAsync<DataDirectoryException>(() => _node.RunAsync(GroupKind.KeyValueStore));
        }
    }

    [Theory]
    [InlineData(GroupKind.KeyValueStore)]
    [InlineData(GroupKind.StateMachine)]
    public async Task Stray_entries_in_every_folder_are_ignored_and_kept(GroupKind kind)
    {
        await _node.RunAsync(kind, new byte[70_000]);
        _node.Files.CreateDirectory(DirectoryLayout.Catalog);
        _node.Files.CreateDirectory(DirectoryLayout.SnapshotsOf(GroupId.FromName("x")));
        string[] names = [".DS_Store", "notes.txt", "bad", "old.snapshot", "lost+found/#12", "backup/state"];
        string[] strays =
        [
            .. Directory.GetFiles(_node.Root, "*", SearchOption.AllDirectories).Select(file => file + ".bak"),
            .. Directory.GetDirectories(_node.Root, "*", SearchOption.AllDirectories).Append(_node.Root)
                .SelectMany(folder => names.Select(name => Path.Combine(folder, name))),
        ];
        foreach (string stray in strays)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(stray)!);
            await File.WriteAllTextAsync(stray, "stray");
        }

        Assert.Equal(2, await _node.RunAsync(kind, [5], key: [8]));

        DataDirectoryInspection found = DataDirectoryInspection.Read(_node.Files, "x");
        Assert.Empty(found.Findings);
        Assert.Equal(["x"], found.Groups.Select(group => group.Name).Except(["(catalog)"]));
        Assert.All(strays, stray => Assert.True(File.Exists(stray)));
    }
}
