using Replication.Backup;
using Replication.Hosting;
using Replication.Tests.Geo;

namespace Replication.Tests.Backup;

public sealed class AmbiguousBackupTests : BackupTestBase
{
    [Fact]
    public async Task A_point_that_two_histories_cover_names_the_other_backup()
    {
        StorePosition early = (await Store.PutAsync("k", "early")).Position;
        await Task.Delay(5);
        long shared = (await Store.PutAsync("k", "shared")).Revision;
        await BackUpAsync();
        ReplicaHost restored = await RestoreAsync();
        StorePosition live = (await restored.KeyValueStore("kv").PutAsync("k", "live")).Position;
        await Task.Delay(5);
        await Store.PutAsync("k", "abandoned");
        await BackUpAsync(incremental: true);
        await restored.BackupAsync(Location);

        Assert.Matches(
            $"^Backup 3 also covers .* after revision {shared} from backup 2",
            await WarningsAsync(new() { Timestamp = live.Timestamp, Groups = ["kv"] }));
        Assert.Matches("^Backup 2 also covers", await WarningsAsync(new() { Revision = shared + 1 }));
        Assert.Empty(await WarningsAsync(new() { Timestamp = live.Timestamp, Groups = ["kv"], Backup = 3 }));
        Assert.Empty(await WarningsAsync(new() { Timestamp = early.Timestamp, Groups = ["kv"] }));
        Assert.Empty(await WarningsAsync(new() { Revision = shared }));
        Assert.Empty(await WarningsAsync(new()));
    }

    [Fact]
    public async Task A_log_that_did_not_fail_over_with_the_store_names_its_last_backup()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        await east.AppendManyAsync(1);
        await UpgradedAsync(east.Host, LogSites.Name);
        await UpgradedAsync(west.Host, LogSites.Name);
        await east.Host.BackupAsync(Location);
        await west.Links.SwitchoverAsync(Site.Link);

        string warning = Assert.Single((await west.Host.BackupAsync(Location)).Warnings);

        Assert.Matches("^Backup 1 has an unrelated 'audit'", warning);
        Assert.Contains(warning, (await BackupArchive.VerifyAsync(Location))[1].Warnings);
        Assert.Empty((await west.Host.BackupAsync(Location)).Warnings);
        Assert.Equal(warning, await WarningsAsync(new()));
        Assert.Empty(await WarningsAsync(new() { Groups = [TestCluster.Store] }));
    }

    [Fact]
    public async Task A_log_that_was_created_again_is_backed_up_and_restored()
    {
        foreach (string value in (string[])["old", "new"])
        {
            await Source.CreateStoreAsync("ev", GroupKind.ReplicatedLog);
            await Source.ReplicatedLog("ev").AppendStringAsync(value);
            await UpgradedAsync(Source, "ev");
            await Source.BackupAsync(Location, new() { Groups = ["ev"] });
            await Source.DeleteStoreAsync("ev");
        }

        RestoredGroup restored = Assert.Single(await RestoreToAsync(new InMemoryFileSystem()));

        Assert.Equal(2, restored.Backup);
        Assert.Matches("^Backup 1 has an unrelated 'ev'", Assert.Single(restored.Warnings));
    }

    [Fact]
    public async Task A_lost_watch_position_is_named_by_its_own_revision()
    {
        await Store.PutAsync("k", "kept");
        await BackUpAsync();
        StorePosition lost = (await Store.PutAsync("k", "lost")).Position;
        Source = await RestoreAsync();

        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(
            async () => await Store.WatchAsync(new ChangeQuery(KeyRange.All).ContinueAfter(lost)).FirstAsync());

        Assert.Matches($"revision {lost.Revision} is from .* lost", error.Message);
    }

    // A log gets its history id with the upgrade.
    private static Task UpgradedAsync(ReplicaHost host, string log) => Wait.UntilAsync(
        async () => await Record.ExceptionAsync(() => host.Links(log).RaiseEpochAsync(1)) is null);

    private async Task<string> WarningsAsync(RestoreOptions options) =>
        string.Join(' ', (await RestoreToAsync(new InMemoryFileSystem(), options))[0].Warnings
            .Where(warning => !warning.Contains("also has lineage", StringComparison.Ordinal)));
}
