using Replication.Backup;
using Replication.Backup.Format;
using Replication.Hosting;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>The storage works, but refuses to read some files, as when they are archived.</summary>
public sealed class UnreadableBackupTests : ScheduleTestBase
{
    private static readonly BackupRetention One = new() { Last = 1 };

    [Fact]
    public async Task The_others_are_listed_and_verified()
    {
        await WriteAsync("ffif");
        Archive("backup-000002.");

        IReadOnlyList<ListedBackup> listed = await BackupArchive.ListAsync(Storage);

        Assert.Equal(
            [BackupState.Complete, BackupState.Unreadable, BackupState.Unreadable, BackupState.Complete],
            listed.Select(backup => backup.State));
        Assert.Contains("archived", listed[1].Problem, StringComparison.Ordinal);
        await FailsAsync(BackupError.Unavailable, "are intact: 1, 4.", BackupArchive.VerifyAsync(Storage));
        Storage.Files[BackupLocation.DataName(1, 1)][^1] ^= 1;
        await FailsAsync(BackupError.Damaged, "are intact: 4.", BackupArchive.VerifyAsync(Storage));
    }

    [Fact]
    public async Task A_locked_file_in_a_directory_hides_no_other_backup()
    {
        await WriteTwoBackupsAsync();
        await using FileStream locked =
            new(Path.Combine(Folder, BackupLocation.ManifestName(2)), FileMode.Open, FileAccess.Write, FileShare.None);

        Assert.Equal(
            [BackupState.Complete, BackupState.Unreadable],
            (await BackupArchive.ListAsync(Location)).Select(backup => backup.State));
    }

    [Theory]
    [InlineData("read ")]
    [InlineData("read backup-0")]
    public async Task A_storage_that_reads_nothing_is_an_error(string refused)
    {
        await WriteAsync("fff");
        Storage.FailOn(call => call.StartsWith(refused, StringComparison.Ordinal));

        await FailsAsync(BackupError.Unavailable, "down", BackupArchive.ListAsync(Storage));
        await FailsAsync(BackupError.Unavailable, "down", BackupArchive.PruneAsync(Storage, One));

        Assert.Equal("1 2 3", await Storage.DescribeAsync());
    }

    [Theory]
    [InlineData("backup-000001.", "1 2+ 6")]
    [InlineData("backup-000004.", "1 2+ 3 4+ 6")]
    [InlineData("backup-000006.", "1 2+ 3 4+ 5 6")]
    [InlineData("backup-000006.000001.data", "5 6")]
    public async Task A_prune_keeps_it_with_its_increments_and_possible_bases(string archived, string left)
    {
        await WriteAsync("fififf");
        Archive(archived);

        await BackupArchive.PruneAsync(Storage, One);

        Assert.Equal(left, await Storage.DescribeAsync());
    }

    [Theory]
    [InlineData("{")]
    [InlineData("""{"format":5}""")]
    public async Task A_prune_keeps_a_base_behind_the_backups_of_another_lineage(string manifest)
    {
        (Options.Interval, Options.FullInterval, Options.Keep) = (TimeSpan.FromDays(2), TimeSpan.FromDays(20), "all");
        await PassGateAsync();
        await RunAsync(1);
        await RunAsync(1, await StartAsync(await RestoreDiskAsync()));
        await WriteAsync("if");
        Assert.Equal("1 2 3+ 4", await Storage.DescribeAsync());
        Storage.Files[BackupLocation.ManifestName(3)] = TestCluster.Bytes(manifest).ToArray();

        await BackupArchive.PruneAsync(Storage, One, new() { DropMissingGroups = true });

        Assert.Equal("1 2 3:Unreadable 4", await Storage.DescribeAsync());
    }

    [Theory]
    [InlineData("backup-000001.")]
    [InlineData("backup-000002.")]
    public async Task A_schedule_starts_a_new_chain_and_goes_on_pruning(string archived)
    {
        Options.Keep = "1";
        await PassGateAsync();
        await RunAsync(2);
        Archive(archived);

        await RunAsync(1);
        Options.FullInterval = TimeSpan.Zero;
        await RunAsync(1);

        Assert.Equal("1 2+ 4", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_schedule_passes_a_backup_that_it_cannot_verify_and_leaves_no_further_one()
    {
        Options.Keep = "all";
        await PassGateAsync();
        Storage.FailOn(call => call.EndsWith("verified", StringComparison.Ordinal));
        Assert.NotNull(await TickAsync());

        Archive(".data");
        Assert.Matches("archived", await TickAsync());
        Assert.Equal("1:Unverified", await Storage.DescribeAsync());

        Archive(BackupLocation.DataName(1, 1));
        await RunAsync(1);
        Assert.Equal("1:Unverified 2", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task An_increment_passes_an_unreadable_chain_of_another_lineage()
    {
        await PassGateAsync();
        await WriteAsync("f");
        ReplicaHost real = Source;
        Source = await StartAsync(await RestoreDiskAsync());
        await PassGateAsync();
        await WriteAsync("fi");
        Archive("backup-000002.");
        await FailsAsync(BackupError.Unavailable, "full backup", WriteAsync("i"));

        Source = real;
        await WriteAsync("i");

        Assert.Equal(1, (await BackupArchive.ListAsync(Storage))[^1].Info!.Parent);
    }

    [Fact]
    public async Task A_restore_reaches_an_older_copy_or_names_the_unreadable_one()
    {
        await Source.ReplicatedLog("log").AppendStringAsync("a");
        await WriteAsync("f", "log");
        await WriteAsync("ff", "kv");
        Archive("backup-000002.");

        Assert.Equal(1, Assert.Single(await RestoreLogAsync()).Backup);

        Archive("backup-000001.");
        await FailsAsync(BackupError.Invalid, "archived", RestoreLogAsync());

        Task<IReadOnlyList<RestoredGroup>> RestoreLogAsync() => BackupArchive.RestoreAsync(
            Storage, new InMemoryFileSystem(), TestCluster.ClusterId, TestCluster.Member(1),
            new() { Groups = ["log"] });
    }

    private void Archive(string files) => Storage.Before = (call, _) =>
        call is ['r', ..] && call.Contains(files, StringComparison.Ordinal)
            ? throw new BackupException(BackupError.Unavailable, $"Cannot {call}: it is archived.")
            : Task.CompletedTask;

    private async Task WriteAsync(string kinds, string groups = "kv,log")
    {
        foreach (char kind in kinds)
        {
            await Store.PutAsync("k", "v");
            await Source.BackupAsync(Storage, new() { Groups = groups.Split(','), Incremental = kind == 'i' });
        }
    }
}
