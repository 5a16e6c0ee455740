using System.IO.Compression;
using System.Text.Json.Nodes;
using Replication.Backup;
using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Kv.Shell;
using Replication.Tests.Backup.Scheduling;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Indexes;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class OmittedHistoryTests : ScheduleTestBase
{
    [Fact]
    public async Task No_overwritten_or_deleted_value_is_copied_and_the_source_keeps_them()
    {
        string large = string.Concat(Enumerable.Repeat("secret", 20_000));
        long first = (await Store.PutAsync("k", large)).Revision;
        await Store.PutAsync("k", "now");
        await Store.PutAsync("gone", "secret");
        await Store.DeleteAsync("gone");
        await Source.ReplicatedLog("log").AppendStringAsync("record");

        (BackupInfo whole, BackupInfo bare) = (await BackUpAsync(), await OmitAsync());

        Assert.Equal((false, true), (whole.OmitsHistory, bare.OmitsHistory));
        Assert.Equal((true, false), (HasSecret(1), HasSecret(2)));
        Assert.InRange(bare.Groups[0].Bytes, 1, 20_000);
        Assert.Empty(bare.Warnings);
        Assert.Equal(large, await Store.GetStringAsync("k", ReadConsistency.Snapshot(first)));
        ReplicaHost host = await RestoreAsync();
        Assert.Equal(await DumpAsync(Store), await DumpAsync(host.KeyValueStore("kv")));
        Assert.Single(await host.ReplicatedLog("log").RecordsAsync());

        bool HasSecret(int backup) => Directory.GetFiles(Folder, $"backup-{backup:D6}.*")
            .Any(file => File.ReadAllBytes(file).AsSpan().IndexOf("secret"u8) >= 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_chain_restores_every_point_from_the_time_that_it_shows(bool isEncrypted)
    {
        KeyFile? keys = isEncrypted ? KeyFile.Create(Path.Combine(Folder, "key")) : null;
        long lease = (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        await Store.PutAsync("leased", new string('l', 40_000), leaseId: lease);
        StorePosition early = (await Store.PutAsync("k", "early")).Position;
        List<StorePosition> points = [(await Store.PutAsync("k", "full")).Position];
        await Source.BackupAsync(Location, new() { OmitHistory = true, KeyWrapper = keys, Compress = isEncrypted });
        points.Add((await Store.PutAsync("k", new string('i', 40_000))).Position);
        points.Add((await Store.PutAsync("k", "last")).Position);

        BackupInfo increment = await Source.BackupAsync(Location, new() { Incremental = true, KeyWrapper = keys });

        Assert.True(increment.Groups[0].IsIncremental);
        IEnumerable<BackupInfo> listed = (await BackupArchive.ListAsync(Location)).Select(backup => backup.Info!);
        foreach (BackupInfo backup in (await BackupArchive.VerifyAsync(Location)).Concat(listed).Append(increment))
        {
            Assert.Equal([true, false, false], backup.Groups.Select(group => group.OmitsHistory));
            Assert.Equal([points[0].Timestamp, null, null], backup.Groups.Select(group => group.EarliestTimestamp));
            JsonNode manifest = await ReadManifestAsync(backup.Number);
            Assert.Equal(4, (int)manifest["format"]!);
            Assert.Equal(points[0].Timestamp.ToUtcText(), (string?)manifest["backup"]!["earliestTime"]);
        }

        foreach (StorePosition point in points)
        {
            string[] expected = await DumpAsync(Store, ReadConsistency.Snapshot(point.Revision));
            Assert.Equal(expected, await DumpAsync((await RestoreAsync(To(point.Revision))).KeyValueStore("kv")));
            Assert.Equal(expected, await DumpAsync((await RestoreAsync(At(point.Timestamp))).KeyValueStore("kv")));
        }

        InMemoryFileSystem disk = new();
        string range = $"omits earlier history, and covers revisions {points[0].Revision} to {points[^1].Revision}";
        await FailsAsync(BackupError.Invalid, range, RestoreToAsync(disk, To(early.Revision)));
        await FailsAsync(BackupError.Invalid, range, RestoreToAsync(disk, At(new(points[0].Timestamp.Value - 1))));
        Assert.Empty(disk.List(""));

        RestoreOptions To(long revision) => new() { Revision = revision, KeyWrapper = keys };
        RestoreOptions At(HybridTimestamp time) => new() { Timestamp = time, Groups = ["kv"], KeyWrapper = keys };
    }

    [Fact]
    public async Task A_restored_store_reports_its_past_as_compacted_and_goes_on()
    {
        StorePosition early = (await Store.PutAsync("k", new string('e', 40_000))).Position;
        StorePosition last = (await Store.PutAsync("k", "last")).Position;
        await OmitAsync();

        Source = await RestoreAsync();

        await IsCompactedAsync(Store.GetStringAsync("k", ReadConsistency.Snapshot(early.Revision)));
        await IsCompactedAsync(Store.GetStringAsync("k", ReadConsistency.Snapshot(early.Timestamp)));
        await IsCompactedAsync(FirstChangeAsync(early));
        string next = new('n', 40_000);
        await Store.PutAsync("k", next);
        Assert.Equal(next, await FirstChangeAsync(last));
        Assert.Equal("last", await Store.GetStringAsync("k", ReadConsistency.Snapshot(last.Revision)));
        await Source.BackupAsync(Location, new() { TakeOver = true });
        Source = await RestoreAsync(new() { Backup = 2, Revision = last.Revision });
        Assert.Equal("last", await Store.GetStringAsync("k"));

        async Task<string> FirstChangeAsync(StorePosition after) => TestCluster.Text(
            (await Store.WatchAsync(new ChangeQuery(KeyRange.All).ContinueAfter(after))
                .FirstAsync(batch => batch.Changes.Count > 0)).Changes[0].Item.Value);

        static async Task IsCompactedAsync(Task call) =>
            Assert.Equal(StoreError.Compacted, (await Assert.ThrowsAsync<KeyValueStoreException>(() => call)).Error);
    }

    [Fact]
    public async Task Indexes_are_restored()
    {
        await IndexClusterTests.LoadAsync(Store, 300);
        await Store.CreateIndexAsync(IndexModel.Email);
        await OmitAsync();
        await Store.DeleteAsync("u/00001");
        await BackUpAsync(incremental: true);

        foreach (int backup in (int[])[1, 2])
        {
            KeyValueStore store = (await RestoreAsync(new() { Backup = backup })).KeyValueStore("kv");
            await IndexModel.AssertMatchesScanAsync(store, [IndexModel.Email]);
            Task twin = store.PutStringAsync("u/new", IndexClusterTests.User(5));
            await IndexClusterTests.FailsAsync(StoreError.UniqueViolation, twin);
        }
    }

    [Fact]
    public async Task The_backup_of_a_standby_becomes_the_primary_of_another()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.ReadTimeout = Patience);
        await west.FollowAsync(east);
        await east.Store.PutAsync("k", new string('e', 40_000));
        StorePosition last = (await east.Store.PutAsync("k", "last")).Position;
        await west.CatchUpAsync(east);
        BackupInfo backup = await west.Host.BackupAsync(Location, new() { OmitHistory = true });
        Assert.Equal(last.Timestamp, backup.Groups.Single(group => group.Name == TestCluster.Store).EarliestTimestamp);
        await RestoreToAsync(new PhysicalFileSystem(Path.Combine(Folder, "north")));

        (Site north, Site south) =
            (await sites.OpenAsync(Folder, "north", TimeProvider.System), await sites.AddAsync("south"));
        north.IsCutOff = false;
        await south.FollowAsync(north);
        await north.Store.PutAsync("next", new string('n', 40_000));
        await south.CatchUpAsync(north);

        Assert.Equal(2, (await south.DumpAsync()).Length);
        Assert.Equal(await north.DumpAsync(), await south.DumpAsync());
    }

    [Fact]
    public async Task An_earlier_time_is_taken_from_an_older_backup_that_has_it()
    {
        HybridTimestamp good = (await Store.PutAsync("k", "good")).Position.Timestamp;
        await Store.PutAsync("k", "mistake");
        await BackUpAsync();
        await OmitAsync();

        ReplicaHost host = await RestoreAsync(new() { Timestamp = good, Groups = ["kv"] });

        Assert.Equal("good", await host.KeyValueStore("kv").GetStringAsync("k"));
    }

    [Fact]
    public async Task A_store_that_existed_at_the_time_is_not_left_out_as_a_later_one()
    {
        await Store.PutAsync("k", "idle");
        await BackUpAsync();
        await Task.Delay(5);
        await Source.CreateStoreAsync("tenant");
        HybridTimestamp time = (await Source.KeyValueStore("tenant").PutAsync("k", "wanted")).Position.Timestamp;
        await Source.KeyValueStore("tenant").PutAsync("k", "later");
        await OmitAsync();

        Task restore = RestoreToAsync(new InMemoryFileSystem(), new() { Timestamp = time, Backup = 2 });

        await FailsAsync(BackupError.Invalid, "'tenant' cannot be restored", restore);
    }

    [Theory]
    [InlineData("1", false, "2 4")]
    [InlineData("2", false, "1 2 3 4")]
    [InlineData("1ms", false, "2 4")]
    [InlineData("1", true, "4")]
    public async Task Only_on_request_does_it_displace_a_backup_with_history(string rules, bool drop, string kept)
    {
        foreach (bool omit in (bool[])[false, false, true, true])
        {
            await Store.PutAsync("k", "v");
            await Task.Delay(5);
            await Source.BackupAsync(Storage, new() { OmitHistory = omit });
        }

        await BackupArchive.PruneAsync(Storage, BackupRetention.Parse(rules), new() { DropHistory = drop });

        Assert.Equal(kept, await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_damaged_backup_with_history_does_not_displace_an_intact_one()
    {
        await Store.PutAsync("k", "v");
        foreach (bool omit in (bool[])[false, false, true])
        {
            await Source.BackupAsync(Storage, new() { OmitHistory = omit });
        }

        Storage.Files[BackupLocation.DataName(2, 1)][^1] ^= 1;

        await BackupArchive.PruneAsync(Storage, new() { Last = 1 });

        Assert.Equal("1 3", await Storage.DescribeAsync());
    }

    [Fact]
    public async Task A_schedule_omits_history_and_keeps_its_last_chain_that_has_it()
    {
        await PassGateAsync();
        (Options.Keep, Options.FullInterval) = ("1h", TimeSpan.FromHours(2));
        await RunAsync(2);
        Options.OmitHistory = true;

        await RunAsync(6);

        Assert.Equal("1 2+ 7 8+", await Storage.DescribeAsync());
        Assert.Equal(
            [false, false, true, true],
            (await BackupArchive.ListAsync(Storage)).Select(backup => backup.Info!.OmitsHistory));
    }

    [Fact]
    public async Task The_fixture_of_format_4_has_no_history()
    {
        string fixture = Path.Combine(AppContext.BaseDirectory, "Backup", "format4.zip");
        await ZipFile.ExtractToDirectoryAsync(fixture, Folder);

        Assert.All(await BackupArchive.VerifyAsync(Location), backup => Assert.True(backup.OmitsHistory));
        Task restore = RestoreToAsync(new InMemoryFileSystem(), new() { Groups = ["kv"], Revision = 2 });
        await FailsAsync(BackupError.Invalid, "omits earlier history", restore);
    }

    private Task<BackupInfo> OmitAsync() => Source.BackupAsync(Location, new() { OmitHistory = true });

    private async Task<JsonNode> ReadManifestAsync(int number) =>
        JsonNode.Parse(await File.ReadAllTextAsync(Path.Combine(Folder, BackupLocation.ManifestName(number))))!;
}
