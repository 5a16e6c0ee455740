using System.Text.Json.Nodes;
using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;

namespace Replication.Tests.Backup;

public sealed class BackupUpgradeTests : BackupTestBase
{
    [Fact]
    public async Task A_backup_holds_the_history_for_up_to_30_days()
    {
        await Store.PutAsync("k", "v");

        Assert.Empty((await BackUpAsync()).Warnings);
        Assert.Equal(8, await HeldDaysAsync());
        await Source.BackupAsync(Location, new() { Incremental = true, HoldDuration = TimeSpan.FromDays(30) });
        Assert.Equal(30, await HeldDaysAsync());
        await Assert.ThrowsAsync<ArgumentException>(
            () => Source.BackupAsync(Location, new() { HoldDuration = TimeSpan.FromDays(30.001) }));
    }

    [Fact]
    public async Task A_backup_and_its_restore_have_the_formats_of_release_0_5()
    {
        await Store.PutAsync("k", "v");
        await BackUpAsync();
        InMemoryFileSystem disk = new();

        await RestoreToAsync(disk);

        Assert.Equal(4, FormatOf(1));
        Assert.All((string[])["kv", "log"], group => Assert.Equal(GroupFormat.Segmented, StoredFormatOf(disk, group)));
    }

    private static int StoredFormatOf(IFileSystem disk, string group) => ManifestStore.Read(
        new LsmEngineFactory().FolderOf(disk, DirectoryLayout.StateOf(GroupId.FromName(group)), new()))!.Format;

    private static StoreHead? HeadOf(ReplicaHost host) => host.FindGroup("kv")!.Duties!.Machine.PublishedHead;

    private async Task<int> HeldDaysAsync()
    {
        await Source.ReadBarrierAsync("kv");
        var until = DateTimeOffset.FromUnixTimeMilliseconds(Assert.Single(HeadOf(Source)!.Holds).Until);
        return (int)Math.Round((until - DateTimeOffset.UtcNow).TotalDays);
    }

    private int FormatOf(int backup) =>
        (int)JsonNode.Parse(File.ReadAllText(Path.Combine(Folder, $"backup-{backup:D6}.manifest.json")))!["format"]!;
}
