using Replication.Backup;
using Replication.Backup.Format;
using Replication.Backup.Pruning;
using Replication.Backup.Scheduling;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Tests.Geo;

namespace Replication.Tests.Backup.Scheduling;

[Trait("Size", "Large")]
public sealed class BackupSchedulerTests : ScheduleTestBase
{
    [Fact]
    public async Task Each_interval_gets_one_backup_and_every_node_knows_its_age()
    {
        (Options.FullInterval, Options.Offset) = (TimeSpan.FromHours(3), TimeSpan.FromHours(2));
        await Store.PutAsync("k", "v");
        BackupScheduler follower = Schedule();
        await follower.StepAsync(isLeader: false, default);
        Assert.Equal((null, ""), (follower.Status.Age, await Storage.DescribeAsync()));

        await RunAsync(6);
        Now -= TimeSpan.FromMinutes(20);
        await RunAsync(1);
        await follower.StepAsync(isLeader: false, default);

        Assert.Equal("1 2+ 3 4+ 5+ 6", await Storage.DescribeAsync());
        Assert.Equal((6, TimeSpan.FromMinutes(100)), (follower.Status.LastBackup, follower.Status.Age));
    }

    [Fact]
    public async Task Vanished_backups_are_reported_but_pruned_ones_are_not()
    {
        await KeepOneAsync();
        BackupScheduler node = Schedule();
        await node.StepAsync(isLeader: false, default);
        await RunAsync(2);
        await node.StepAsync(isLeader: false, default);
        Assert.Equal((3, 0), (node.Status.LastBackup, node.Status.LostBackup));

        Storage.Files.Clear();
        await node.StepAsync(isLeader: false, default);
        Assert.Equal((Options.Interval, 3), (node.Status.Age, node.Status.LostBackup));

        await node.StepAsync(isLeader: true, default);
        Assert.Equal((1, 3), (node.Status.LastBackup, node.Status.LostBackup));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_share_that_is_missing_at_a_start_is_reported_until_it_returns_or_is_given_up(bool returns)
    {
        (InMemoryFileSystem disk, MemoryStorage mountPoint) = (new(), new());
        await KeepOneAsync();
        Assert.Equal(0, await RestartAsync(Storage));
        for (int day = 0; day < 4; day++)
        {
            Assert.Equal(2, await RestartAsync(mountPoint));
        }

        Assert.Equal(0, new LossWatch(disk, "another location").LostNumber);
        await Source.BackupAsync(mountPoint, new() { TakeOver = !returns });
        Assert.Equal(0, await RestartAsync(returns ? Storage : mountPoint));

        async Task<int> RestartAsync(MemoryStorage storage)
        {
            Now += TimeSpan.FromDays(1);
            BackupScheduler node = Schedule(storage: storage, disk: disk = disk.CrashClone());
            await node.StepAsync(isLeader: true, default);
            return node.Status.LostBackup;
        }
    }

    [Fact]
    public void Version_1_of_the_last_backup_file_is_read()
    {
        InMemoryFileSystem disk = new();
        AtomicFile.Write(disk, "last-backup", 1, [1, (byte)'x', 2, .. new byte[19], 7, .. new byte[19]]);

        Assert.Equal(7, new LossWatch(disk, "x").LostNumber);
    }

    [Fact]
    public async Task A_key_file_that_is_replaced_during_a_backup_stops_pruning()
    {
        Action<bool> replaceKey = await EncryptAsync();
        await KeepOneAsync();
        bool isStray = false;
        Storage.After = call => replaceKey(isStray |= call.EndsWith("verified", StringComparison.Ordinal));

        Assert.Matches("key file", await TickAsync());
        Assert.Matches("key file", await TickAsync());

        Assert.Equal("1 2", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task An_event_that_moves_from_a_store_to_a_log_during_a_backup_is_not_lost()
    {
        Options.Groups = "log,outbox";
        await Source.CreateStoreAsync("outbox");
        await Source.KeyValueStore("outbox").PutAsync("event", "e");
        Storage.Before = async (call, _) =>
        {
            if (call == $"create {BackupLocation.DataName(1, 1)}")
            {
                await Source.ReplicatedLog("log").AppendStringAsync("e", cancellationToken: CancellationToken.None);
                await Source.KeyValueStore("outbox").DeleteAsync("event", cancellationToken: CancellationToken.None);
            }
        };

        await RunAsync(1);

        var restored = await StartAsync(await RestoreDiskAsync());
        Assert.Equal(1, await restored.ReplicatedLog("log").ReadAsync(1).CountAsync());
    }

    [Fact]
    public void A_chain_is_bounded()
    {
        BackupTimetable timetable = new(Options.Interval, Options.FullInterval, default);
        BackupEntry last = new(1, BackupState.Verified, new(1, 1, Now, null, []));
        while (last.Number < 1000 && timetable.MayContinue(last, Now))
        {
            last = last with { Number = last.Number + 1, Parent = last };
        }

        Assert.Equal(200, last.Number);
    }

    [Fact]
    public async Task Lost_history_or_a_lost_base_gives_a_full_backup()
    {
        await Store.PutAsync("k", "a");
        await RunAsync(2);
        await Store.PutAsync("k", "b");
        await Store.CompactAsync((await Store.PutAsync("k", "c")).Revision);
        await RunAsync(2);
        await Storage.DeleteAsync(BackupLocation.DataName(3, 1));
        await RunAsync(1);

        Assert.Equal("1 2+ 3:Damaged 4+:Damaged 5", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_backup_that_fails_verification_replaces_nothing()
    {
        await KeepOneAsync();
        string file = BackupLocation.DataName(2, 1);
        Storage.After = call => Array.Clear(call == $"create {file}" ? Storage.Files[file] : []);

        Assert.Matches("failed verification", await TickAsync());
        Assert.Matches("failed verification", await TickAsync());

        Assert.Equal("1", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task The_next_leader_finishes_the_verification()
    {
        await KeepOneAsync();
        Storage.FailOn(call => call.EndsWith("verified", StringComparison.Ordinal));
        await Schedule().StepAsync(isLeader: true, default);
        Assert.Equal("1 2:Unverified", await Storage.DescribeAsync());

        Assert.Null(await TickAsync(storage: Storage.Connect()));

        Assert.Equal("2", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task Backups_continue_without_the_right_to_delete()
    {
        await KeepOneAsync();
        Storage.FailOn(call => call is ['d', ..]);

        Assert.NotNull(await TickAsync());
        Assert.NotNull(await TickAsync());

        Assert.Equal("1 2 3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_killed_backup_is_removed_after_a_day()
    {
        Options.Interval = TimeSpan.FromHours(7);
        await KeepOneAsync();
        await Storage.CreateAsync(BackupLocation.DataName(2, 1) + ".tmp", default);

        await RunAsync(4);
        Assert.Equal("1 2:Incomplete 3 6", await Storage.DescribeAsync());
        await RunAsync(1);
        Assert.Equal("7", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_restore_skips_an_unfinished_backup_but_not_a_lost_manifest()
    {
        await Store.PutAsync("k", "v");
        await RunAsync(2);
        await Storage.CreateAsync(BackupLocation.DataName(3, 1), default);

        var groups = await BackupArchive.RestoreAsync(
            Storage, new InMemoryFileSystem(), TestCluster.ClusterId, TestCluster.Member(1));
        Assert.Matches("Backup 3 was skipped", string.Concat(groups[0].Warnings));
        Assert.Equal((2, 2), (groups[0].Backup, (await BackupArchive.VerifyAsync(Storage)).Count));

        await Storage.DeleteAsync(BackupLocation.ManifestName(2));
        await FailsAsync(BackupError.Damaged, "is missing", RestoreDiskAsync());
    }

    [Fact]
    public async Task A_full_location_is_pruned_by_stricter_rules()
    {
        Options.FullInterval = TimeSpan.Zero;
        await RunAsync(3);
        Options.Keep = "1";
        Storage.FailOn(call => call is ['c', ..]);

        Assert.NotNull(await TickAsync());

        Assert.Equal("3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_backup_without_some_groups_of_the_node_is_not_enough()
    {
        await Schedule().StepAsync(isLeader: true, default);
        Options.Groups = null;

        await RunAsync(1);

        Assert.Equal(3, (await BackupArchive.ListAsync(Storage))[^1].Info!.Groups.Count);
    }

    [Fact]
    public async Task Plain_backups_follow_an_encrypted_one_only_on_request()
    {
        await Source.BackupAsync(Storage, new() { KeyWrapper = KeyFile.Create(Path.Combine(Folder, "keys")) });
        Assert.Matches("has no key", await TickAsync());

        await Source.BackupAsync(Storage, new() { AllowPlainText = true });
        Assert.Null(await TickAsync());
    }

    [Theory]
    [InlineData(20)]
    [InlineData(-20)]
    public async Task A_clock_jump_neither_stops_backups_nor_expires_them(int years)
    {
        (Options.Keep, Options.FullInterval) = ("6h", TimeSpan.Zero);
        await RunAsync(2);
        Now = Now.AddYears(years);
        await RunAsync(1);
        Now = Now.AddYears(-years);
        await RunAsync(1);
        Assert.Equal("1 2 3 4", await Storage.DescribeAsync());

        await RunAsync(6);
        Assert.Equal("5 6 7 8 9 10", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task Backups_by_hand_and_from_before_a_restore_stay()
    {
        await KeepOneAsync();
        await Source.BackupAsync(Storage);
        await RunAsync(2);
        Source = await StartAsync(await RestoreDiskAsync(2));

        await RunAsync(3);

        Assert.Equal("2 4 7", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_cluster_that_lost_its_data_touches_nothing_and_has_no_backup()
    {
        await KeepOneAsync();
        Source = await StartNewAsync();
        await Store.PutAsync("k", "new");
        BackupScheduler scheduler = Schedule();

        await scheduler.StepAsync(isLeader: true, default);

        Assert.Matches("unrelated", scheduler.Status.Error);
        Assert.Equal((null, "1"), (scheduler.Status.Age, await Storage.DescribeAsync()));
    }

    [Fact]
    public async Task Deleted_stores_do_not_stop_pruning()
    {
        Options.Groups = null;
        foreach (string name in (string[])["a", "a", "b"])
        {
            await Source.CreateStoreAsync(name);
            await Source.KeyValueStore(name).PutAsync("k", "v");
            await KeepOneAsync();
            await Source.DeleteStoreAsync(name);
        }

        Assert.Equal("3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_location_on_each_node_gets_whole_chains()
    {
        MemoryStorage other = new();
        for (int i = 0; i < 5; i++)
        {
            await Store.PutAsync($"k{i}", "v");
            Assert.Null(await TickAsync(storage: i % 2 == 0 ? Storage : other));
        }

        Assert.Equal(("1 2+ 3+", "1 2+"), (await Storage.DescribeAsync(), await other.DescribeAsync()));
        var restored = await StartAsync(await RestoreDiskAsync());
        Assert.Equal(await DumpAsync(Store), await DumpAsync(restored.KeyValueStore("kv")));
    }

    [Fact]
    public async Task A_standby_takes_over_the_location_at_a_failover()
    {
        (Options.Groups, Options.Keep, Options.FullInterval) = (null, "1", TimeSpan.Zero);
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Store.PutAsync("k", "v");

        // A location of its own works too, although the link replaces the empty store that it began with.
        MemoryStorage own = new();
        await Wait.UntilAsync(() => new[] { east, west }.All(
            site => site.Host.NodeFor(Options).History.Groups.Values.All(group => group.Origin is not null)));
        Assert.Null(await TickAsync(west.Host, own));
        await west.FollowAsync(east);
        Assert.Null(await TickAsync(west.Host, own));
        Assert.Matches("2$", await own.DescribeAsync());

        await RunAsync(2, east.Host);
        await RunAsync(2, west.Host);
        Assert.Equal("2", await Storage.DescribeAsync());

        east.IsCutOff = true;
        await west.Links.FailoverAsync(Site.Link);
        await west.Store.PutAsync("k", "w");
        await RunAsync(2, west.Host);
        Assert.Matches("later epoch", await TickAsync(east.Host));
        Assert.Equal("2 4", await Storage.DescribeAsync());
    }

    private async Task KeepOneAsync()
    {
        (Options.Keep, Options.FullInterval) = ("1", TimeSpan.Zero);
        await Store.PutAsync("k", "v");
        await RunAsync(1);
    }
}
