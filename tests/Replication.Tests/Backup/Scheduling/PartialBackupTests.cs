using System.IO.Compression;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Hosting;

namespace Replication.Tests.Backup.Scheduling;

public sealed class PartialBackupTests : ScheduleTestBase
{
    [Fact]
    public async Task An_interval_gets_one_partial_backup_and_a_whole_one_when_the_store_returns()
    {
        (Options.Keep, Options.FullInterval) = ("1", TimeSpan.Zero);
        await PassGateAsync();
        await RunAsync(1);
        Down.Add("log");
        Assert.Null(await RetryAsync());

        Assert.Matches("2 is partial: it lacks log", await TickAsync());
        Assert.Matches("3 is partial", await TickAsync());
        Assert.Matches("no leader", await RetryAsync());
        Assert.Equal("1 3:Partial", await Storage.DescribeAsync());

        Down.Clear();
        Assert.Null(await RetryAsync());
        Assert.Equal("4", await Storage.DescribeAsync());

        Task<string?> RetryAsync()
        {
            Now -= Options.Interval;
            return TickAsync();
        }
    }

    [Fact]
    public async Task A_backup_by_hand_fails_but_restores_with_the_last_copy_of_what_it_lacks()
    {
        await PassGateAsync();
        await WriteTwoBackupsAsync();
        await Source.CreateStoreAsync("never");
        await Store.PutAsync("k", "lost");
        await Source.ReplicatedLog("log").AppendStringAsync("c");

        await FailsAsync(BackupError.Unavailable, "lacks kv, never", CreateAsync(Source, "kv", "never"));
        await BackupArchive.PruneAsync(Location, new() { Within = new(1) }, new() { DropMissingGroups = true });

        InMemoryFileSystem disk = new();
        await FailsAsync(BackupError.Invalid, "no group 'never'", RestoreToAsync(disk, new() { Groups = ["never"] }));
        Assert.Matches(
            "'kv'.* from backup 2 .*'never'.* left out", string.Concat((await RestoreToAsync(disk))[0].Warnings));
        ReplicaHost restored = await StartAsync(disk);
        Assert.Equal("b", await restored.KeyValueStore("kv").GetStringAsync("k"));
        Assert.Equal(3, await restored.ReplicatedLog("log").ReadAsync(1).CountAsync());
    }

    [Fact]
    public async Task A_partial_backup_of_another_cluster_is_refused()
    {
        await PassGateAsync();
        await BackUpAsync();
        Source = await StartNewAsync();
        await PassGateAsync();

        await Assert.ThrowsAsync<QuorumUnavailableException>(() => CreateAsync(Source, "kv", "machine"));

        Assert.Single(await BackupArchive.ListAsync(Location));
    }

    // Backup 2 is from a trial restore, 3 is another restore's takeover, and 4 is partial.
    [Theory]
    [InlineData("format3-lineages.zip")]
    [InlineData("10761f4c-lineages.zip")]
    [InlineData("255ae747-lineages.zip")]
    [InlineData(null)]
    public async Task The_fixture_of_format_3_restores(string? fixture)
    {
        await (fixture is null ? WriteFixtureAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Backup", fixture), Folder));
        if (fixture is null && Environment.GetEnvironmentVariable("LINEAGE_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(Folder, path);
        }

        Assert.Equal(
            [(0, false, ""), (2, false, ""), (3, true, ""), (3, true, "scratch")],
            (await BackupArchive.ListAsync(Location))
                .Select(backup => (backup.Info!.Lineage, backup.IsOwner, string.Concat(backup.Info.MissingGroups))));
        ReplicaHost restored = await RestoreAsync();
        Assert.Equal("4", await restored.KeyValueStore("kv").GetStringAsync("k"));
        Assert.Equal("3", await restored.KeyValueStore("scratch").GetStringAsync("k"));
    }

    private async Task WriteFixtureAsync()
    {
        await Source.CreateStoreAsync("scratch");
        for (int number = 1; number <= 3; number++)
        {
            Source = number == 1 ? Source : await RestoreAsync(new() { Backup = 1 });
            await PassGateAsync();
            await Source.OpenStore("scratch").PutAsync("k", $"{number}");
            await Store.PutAsync("k", $"{number}");
            await Source.BackupAsync(Location, new() { TakeOver = number == 3 });
        }

        await Store.PutAsync("k", "4");
        await FailsAsync(BackupError.Unavailable, "lacks scratch", CreateAsync(Source, "scratch"));
    }

    private Task<BackupInfo> CreateAsync(ReplicaHost host, params string[] down) => BackupWriter.CreateAsync(
        new FaultyNode(host.NodeFor(new()), null, [.. down]), Location, new(), TimeProvider.System, default);
}
