using Replication.Backup;
using Replication.Backup.Format;
using Replication.Hosting;

namespace Replication.Tests.Backup.Scheduling;

public sealed class PruneTests : ScheduleTestBase
{
    private static readonly BackupRetention One = new() { Last = 1 };

    [Fact]
    public async Task A_directory_loses_only_old_backups_and_a_dry_run_nothing()
    {
        await FailsAsync(BackupError.Invalid, "no backup in", BackupArchive.PruneAsync(Location, One));
        await WriteTwoBackupsAsync();
        await BackUpAsync();
        await BackUpAsync(incremental: true);
        string[] others = ["notes", "backup-000001.manifest.json.bak", "backup-0000001.000001.data", "backup-000001.x"];
        await Task.WhenAll(others.Select(name => Location.CreateAsync(name, new byte[1])));
        IReadOnlyList<string> before = await Location.ListAsync();

        var plan = await BackupArchive.PruneAsync(Location, One, new() { DryRun = true });
        await Assert.ThrowsAsync<ArgumentException>(() => BackupArchive.PruneAsync(Location, new()));
        Assert.Equal([false, false, true, true], plan.Select(decision => decision.IsKept));
        Assert.Equal(before, await Location.ListAsync());

        await BackupArchive.PruneAsync(Location, One);
        Assert.Equal(before.Where(name => others.Contains(name) || name[12] > '2'), await Location.ListAsync());
        Assert.Equal(await DumpAsync(Store), await DumpAsync((await RestoreAsync()).KeyValueStore("kv")));
    }

    [Fact]
    public async Task A_prune_that_stops_at_any_file_leaves_whole_backups()
    {
        await WriteAsync("fiififi");
        for (int stopAt = 0; stopAt < 15; stopAt++)
        {
            MemoryStorage copy = new() { Files = new(Storage.Files) };
            int left = stopAt;
            copy.FailOn(call => call is ['d', ..] && left-- == 0);

            await FailsAsync(BackupError.Unavailable, "down", BackupArchive.PruneAsync(copy, One));

            Assert.Equal(7, (await BackupArchive.VerifyAsync(copy))[^1].Number);
        }
    }

    [Theory]
    [InlineData("backup-000003.000001.data", "2 3 4+")]
    [InlineData("backup-000003.manifest.json", "1 2 3:Unreadable 4+:Damaged")]
    public async Task Damage_in_the_newest_chain_keeps_an_earlier_backup(string file, string left)
    {
        await WriteAsync("fffi");
        Storage.Files[file][^9] ^= 1;

        await BackupArchive.PruneAsync(Storage, One);

        Assert.Equal(left, await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_running_increment_keeps_its_files_and_its_base()
    {
        await WriteAsync("fi");
        await WriteAsync("i", Interrupt(async () =>
        {
            await WriteAsync("fff");
            await BackupArchive.PruneAsync(Storage, One);
        }));

        Assert.Equal("1 2+ 3+ 4 6", await Storage.DescribeAsync());
    }

    [Theory]
    [InlineData("backup-000002.manifest.json")]
    [InlineData("backup-000003.000001.data")]
    public async Task A_writer_that_lost_a_file_writes_no_manifest(string file)
    {
        await WriteAsync("fi");

        await FailsAsync(BackupError.Unavailable, file, WriteAsync("i", Interrupt(() => Storage.DeleteAsync(file))));

        Assert.DoesNotMatch("3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_later_epoch_outranks_higher_numbers()
    {
        await StartRecoverableAsync();
        await WriteAsync("f");
        ReplicaHost stale = Source;
        Source = await RecoverCopyAsync();
        await WriteAsync("ff");
        Source = stale;
        await WriteAsync("fff");
        Assert.Equal("4 5 6 1 2 3", await Storage.DescribeAsync());

        await BackupArchive.PruneAsync(Storage, new() { Last = 2 });

        Assert.Equal("6 2 3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task The_last_copy_of_a_group_goes_only_on_request()
    {
        await Store.PutAsync("k", "v");
        await Source.BackupAsync(Storage);
        await WriteAsync("ff");

        await BackupArchive.PruneAsync(Storage, One);
        Assert.Equal("1 3", await Storage.DescribeAsync());
        await BackupArchive.PruneAsync(Storage, One, new() { DropMissingGroups = true });
        Assert.Equal("3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task The_list_names_every_key_of_a_chain_and_pruning_needs_none()
    {
        var keys = KeyFile.Create(Path.Combine(Folder, "keys"));
        await Store.PutAsync("k", "v");
        foreach (bool incremental in (bool[])[false, false, true])
        {
            await Source.BackupAsync(Storage, new() { KeyWrapper = keys, Incremental = incremental });
            keys.AddKey();
        }

        await BackupArchive.PruneAsync(Storage, One);

        Assert.Equal("2 3+", await Storage.DescribeAsync());
        Assert.Equal(keys.KeyIds.Take(1..3), (await BackupArchive.ListAsync(Storage))[^1].KeyIds);
    }

    [Fact]
    public async Task Backups_under_a_stray_key_displace_the_others_only_on_request()
    {
        var real = KeyFile.Create(Path.Combine(Folder, "real"));
        var stray = KeyFile.Create(Path.Combine(Folder, "stray"));
        await PassGateAsync();
        (KeyFile, string)[] nights = [(real, "1"), (real, "2"), (stray, "2 3"), (stray, "2 4"), (real, "4 5")];
        foreach ((KeyFile keys, string left) in nights)
        {
            await Source.BackupAsync(Storage, new() { KeyWrapper = keys });
            await BackupArchive.PruneAsync(Storage, One);
            Assert.Equal(left, await Storage.DescribeAsync());
        }

        await BackupArchive.PruneAsync(Storage, One, new() { DropOtherKeys = true });
        Assert.Equal("5", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_later_epoch_outranks_backups_that_overtook_it()
    {
        await StartRecoverableAsync();
        await WriteAsync("ff");
        ReplicaHost stale = Source;
        Source = await RecoverCopyAsync();

        await WriteAsync("f", Interrupt(async () =>
        {
            await stale.BackupAsync(Storage);
            await stale.BackupAsync(Storage);
        }));

        Assert.Equal("4 5 1 2 3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_backup_that_cannot_be_deleted_keeps_only_itself_and_its_base()
    {
        await WriteAsync("fiifif");
        Storage.FailOn(call => call == $"delete {BackupLocation.ManifestName(2)}");

        await FailsAsync(BackupError.Unavailable, "down", BackupArchive.PruneAsync(Storage, One));

        Assert.Equal("1 2+ 6", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task No_data_is_read_while_deletions_are_refused()
    {
        await WriteAsync("fff");
        Storage.FailOn(call => call is ['d', ..]);
        Storage.After = call => Assert.DoesNotMatch("data$", call);

        await FailsAsync(BackupError.Unavailable, "down", BackupArchive.PruneAsync(Storage, One));
    }

    [Fact]
    public async Task The_backup_that_replaces_a_damaged_one_stays_verified()
    {
        Options.FullInterval = TimeSpan.Zero;
        await RunAsync(2);
        Storage.Files[BackupLocation.DataName(2, 1)][^1] ^= 1;

        await BackupArchive.PruneAsync(Storage, One);

        Assert.Equal("1 2:Unverified", await Storage.DescribeAsync());
    }

    // Runs an action in the middle of backup 3.
    private MemoryStorage Interrupt(Func<Task> action) => new()
    {
        Files = Storage.Files,
        Before = (call, _) => call == $"create {BackupLocation.DataName(3, 2)}" ? action() : Task.CompletedTask,
    };

    private async Task WriteAsync(string kinds, MemoryStorage? storage = null)
    {
        foreach (char kind in kinds)
        {
            await Store.PutAsync("k", "v");
            await Source.BackupAsync(storage ?? Storage, new() { Groups = ["kv", "log"], Incremental = kind == 'i' });
        }
    }
}
