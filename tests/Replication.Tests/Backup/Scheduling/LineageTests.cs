using Replication.Backup;
using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Tests.Geo;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>Every restore here has the cluster id of its source.</summary>
[Trait("Size", "Large")]
public sealed class LineageTests : ScheduleTestBase
{
    [Theory]
    [InlineData("kv,log")]
    [InlineData("log")]
    [InlineData("machine")]
    public async Task A_drill_is_the_default_only_until_the_owner_takes_a_backup(string groups)
    {
        (Options.Groups, Options.Keep, Options.FullInterval) = (groups, "1", TimeSpan.Zero);
        await PassGateAsync();
        await RunAsync(1);
        ReplicaHost drill = await StartAsync(await RestoreDiskAsync());
        await RunAsync(2, drill);
        await ExpectDefaultAsync(3, @"lineage 0 \(the owner\) up to backup 1");

        await RunAsync(1);
        await RunAsync(1, drill);

        await ExpectDefaultAsync(4, "lineage 2 up to backup 5");
        Assert.Equal("4 5", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task Each_lineage_has_its_own_chain_and_retention()
    {
        await Store.PutAsync("k", "v");
        await TakeAsync(Source);
        ReplicaHost drill = await StartAsync(await RestoreDiskAsync());
        await TakeAsync(drill);
        BackupOptions increment = new() { Incremental = true };
        BackupRetention one = new() { Last = 1 };
        await FailsAsync(BackupError.Invalid, "default restore uses it", DropAsync(2));

        Assert.Equal(1, (await Source.BackupAsync(Storage, increment)).Parent);
        Assert.Equal(2, (await drill.BackupAsync(Storage, increment)).Parent);
        await BackupArchive.PruneAsync(Storage, one);
        Assert.Equal("1 2 3+ 4+", await Storage.DescribeAsync());

        await TakeAsync(Source);
        await FailsAsync(BackupError.Invalid, "owns", DropAsync(0));
        await DropAsync(2);
        Assert.Equal("5", await Storage.DescribeAsync());

        Task DropAsync(int lineage) => BackupArchive.PruneAsync(Storage, one, new() { DropLineage = lineage });
    }

    [Fact]
    public async Task A_takeover_outlasts_the_old_owner_and_a_recovery()
    {
        await Store.PutAsync("k", "v");
        await TakeAsync(Source);
        InMemoryFileSystem disk = await RestoreDiskAsync();
        ReplicaHost restored = await StartAsync(disk);
        Assert.Equal((2, false), await TakeAsync(restored));

        Assert.Equal((2, true), await TakeAsync(restored, takesOver: true));
        Assert.Equal((2, true), await TakeAsync(await RecoverCopyAsync(disk)));
        Assert.Equal((0, false), await TakeAsync(Source));

        await ExpectDefaultAsync(4, "lineage 0 up to backup 5");
    }

    [Fact]
    public async Task A_switchover_passes_the_location_on_despite_a_drill()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        await TakeAsync(east.Host);
        Assert.Equal((2, false), await TakeAsync(await StartAsync(await RestoreDiskAsync())));

        await west.Links.SwitchoverAsync(Site.Link);

        Assert.Equal((0, true), await TakeAsync(west.Host));
        await ExpectDefaultAsync(3, "lineage 2");
    }

    [Fact]
    public async Task A_takeover_wins_a_location_back_from_a_later_epoch()
    {
        await StartRecoverableAsync();
        await Store.PutAsync("k", "v");
        await TakeAsync(await RecoverCopyAsync());
        Assert.Matches("later epoch.*--take-over", await TickAsync());

        Assert.Equal((2, true), await TakeAsync(Source, takesOver: true));

        await RunAsync(1);
        await ExpectDefaultAsync(3, "lineage 0 up to backup 1");
    }

    [Fact]
    public async Task A_restore_to_a_time_during_a_drill_gives_the_owners_data()
    {
        await Store.PutAsync("k", "early");
        await BackUpAsync();
        ReplicaHost drill = await RestoreAsync();
        RestoreOptions options =
            new() { Groups = ["kv"], Timestamp = (await Store.PutAsync("k", "real")).Position.Timestamp };
        await drill.BackupAsync(Location);
        await BackUpAsync();

        Assert.Equal("real", await (await RestoreAsync(options)).KeyValueStore("kv").GetStringAsync("k"));
    }

    [Fact]
    public async Task A_restore_to_a_time_ignores_the_later_epoch_that_a_takeover_displaced()
    {
        await StartRecoverableAsync();
        await Store.PutAsync("k", "early");
        ReplicaHost drill = await RecoverCopyAsync();
        RestoreOptions options =
            new() { Groups = ["kv"], Timestamp = (await Store.PutAsync("k", "real")).Position.Timestamp };
        await drill.BackupAsync(Location);
        await Source.BackupAsync(Location, new() { TakeOver = true });

        Assert.Equal("real", await (await RestoreAsync(options)).KeyValueStore("kv").GetStringAsync("k"));
    }

    [Fact]
    public async Task An_unreadable_backup_of_the_owner_does_not_make_a_drill_the_default()
    {
        await Store.PutAsync("k", "v");
        await TakeAsync(Source);
        ReplicaHost drill = await StartAsync(await RestoreDiskAsync());
        await TakeAsync(drill);
        await TakeAsync(Source);
        await TakeAsync(drill);

        Storage.Files[BackupLocation.ManifestName(3)][^9] ^= 1;

        await FailsAsync(BackupError.Damaged, BackupLocation.ManifestName(3), PlanAsync());
    }

    [Fact]
    public async Task A_schedule_goes_on_after_its_only_store_is_created_again_and_keeps_the_old_copy()
    {
        (Options.Groups, Options.Keep, Options.FullInterval) = ("only", "1", TimeSpan.Zero);
        for (int round = 0; round < 2; round++)
        {
            await Source.CreateStoreAsync("only");
            await Source.KeyValueStore("only").PutAsync("k", "v");
            await RunAsync(2);
            await Source.DeleteStoreAsync("only");
        }

        Assert.Equal(
            [(2, true), (4, true)], (await BackupArchive.ListAsync(Storage)).Select(b => (b.Number, b.IsOwner)));
        Assert.Matches("Backup 2 has an unrelated 'only'", string.Concat((await PlanAsync()).Warnings));
    }

    private async Task<(int Lineage, bool IsOwner)> TakeAsync(ReplicaHost host, bool takesOver = false)
    {
        BackupInfo taken = await host.BackupAsync(Storage, new() { TakeOver = takesOver });
        return (taken.Lineage, (await BackupArchive.ListAsync(Storage)).Single(b => b.Number == taken.Number).IsOwner);
    }

    private async Task ExpectDefaultAsync(int backup, string other)
    {
        ClusterRestorePlan plan = await PlanAsync();
        Assert.Equal(backup, plan.Backup);
        Assert.Matches($"also has {other}", string.Concat(plan.Warnings));
    }
}
