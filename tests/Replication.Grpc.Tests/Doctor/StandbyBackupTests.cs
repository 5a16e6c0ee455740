using Replication.Backup;
using Replication.Backup.Pruning;
using Replication.Geo;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Telemetry;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Doctor;

/// <summary>Two clusters with the same backup settings.</summary>
[Trait("Size", "Large")]
public sealed class StandbyBackupTests : IAsyncLifetime
{
    private readonly TemporaryDirectory _directory = new("standby-backups");
    private readonly TestCluster _east;
    private readonly TestCluster _west;
    private bool _isScheduled;

    public StandbyBackupTests() => (_east, _west) = (NewCluster(), NewCluster());

    private DirectoryBackupStorage Storage => new(_directory.Path);

    public async ValueTask InitializeAsync()
    {
        await Task.WhenAll(_east.StartAllAsync(), _west.StartAllAsync());
        await _east.Client.CreateStoreAsync("parts", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 });
        await PutAsync(_east, "first");
        await _west.Client.Standby.CreateAsync(new(_east.Address) { Exclude = ["local"] });
        await AwaitCopiesAsync(_west);
        await _west.Client.KeyValueStore("local").PutAsync("k", "west");
    }

    public async ValueTask DisposeAsync()
    {
        await _east.DisposeAsync();
        await _west.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task The_schedule_and_its_retention_follow_the_primary()
    {
        using Measurements metrics = new(_west.Id);
        await RestartWithScheduleAsync(_west);
        await Wait.UntilAsync(() => _west[1].BackupStatus!.IsLeftToPrimary);
        await Task.Delay(TimeSpan.FromSeconds(3));
        Assert.Empty(await BackupArchive.ListAsync(Storage));
        Assert.Empty(metrics.Gauge(MetricNames.BackupAgeLimit, 1));
        await ExpectNoBackupFindingAsync(_west);

        await RestartWithScheduleAsync(_east);
        await AwaitOnlyBackupsOfAsync(_east);
        await AwaitCopiesAsync(_west);
        await _west.Client.Standby.SwitchoverAsync();
        await PutAsync(_west, "second");
        await AwaitOnlyBackupsOfAsync(_west);
        Assert.Single(metrics.Gauge(MetricNames.BackupAgeLimit, 1));
        await ExpectNoBackupFindingAsync(_east);
        await ExpectNoBackupFindingAsync(_west);

        await AwaitCopiesAsync(_east);
        await _west.DisposeAsync();
        await _east.Client.Standby.FailoverAsync();
        await PutAsync(_east, "third");
        await AwaitOnlyBackupsOfAsync(_east);
        await ExpectNoBackupFindingAsync(_east);
        await _east.DisposeAsync();
        await ExpectRestoreAsync("third");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_backup_of_either_cluster_is_current_and_restores_without_a_role(bool isOfPrimary)
    {
        await PutAsync(_east, "last");

        await Wait.PassesAsync(
            async () => Assert.Empty((await (isOfPrimary ? _east : _west)[1].BackupAsync(Storage)).Warnings));

        await ExpectRestoreAsync("last");
    }

    [Fact]
    public async Task A_primary_that_cannot_reach_its_standby_says_so_in_its_backup()
    {
        await _west.DisposeAsync();

        BackupInfo backup = await _east[1].BackupAsync(Storage);

        Assert.Contains(backup.Warnings, warning => warning.StartsWith("'kv' was copied", StringComparison.Ordinal));
        Assert.DoesNotContain(backup.Warnings, warning => warning.Contains("'local'", StringComparison.Ordinal));
    }

    private static async Task PutAsync(TestCluster cluster, string value)
    {
        foreach (string store in (string[])["kv", "parts", "local"])
        {
            await Wait.PassesAsync(
                async () => (await cluster.Client.KeyValueStore(store).PutAsync("k", value)).EnsureCommitted());
        }
    }

    private static Task AwaitCopiesAsync(TestCluster standby) => Wait.UntilAsync(async () =>
        (await standby.Client.Standby.GetStatusAsync()).Groups.Count(group => group.State == CopyState.Copied) == 3);

    private static Task ExpectNoBackupFindingAsync(TestCluster cluster) => Wait.PassesAsync(async () =>
    {
        Surveys.Survey survey = await cluster.Client.CreateSurvey().RunAsync(Wait.Patience, default);
        survey.Nodes[0].Report!.UptimeMs = TimeSpan.MillisecondsPerDay;
        Assert.Empty(BackupRules.Check(survey));
    });

    private TestCluster NewCluster() => new(TestCluster.OnLoopback(1))
    {
        Id = Guid.NewGuid(),
        Define = definition => definition.KeyValueStores.Add("local"),
        Configure = options =>
        {
            options.Backup.To = _isScheduled ? _directory.Path : null;
            (options.Backup.Interval, options.Backup.FullInterval) = (TimeSpan.FromSeconds(1), TimeSpan.Zero);
            options.Backup.Keep = "2";
        },
    };

    private async Task RestartWithScheduleAsync(TestCluster cluster)
    {
        _isScheduled = true;
        await cluster.StopNodeAsync(cluster[1]);
        await cluster.StartAllAsync();
    }

    // Of the other cluster's backups, only the last copy of its excluded store stays.
    private async Task AwaitOnlyBackupsOfAsync(TestCluster primary)
    {
        int before = (await BackupArchive.ListAsync(Storage)).Max(backup => (int?)backup.Number) ?? 0;
        await Wait.PassesAsync(async () =>
        {
            await RemoveLeftoversAsync();
            var location = await Backup.Format.BackupLocation.OpenAsync(Storage, default);
            var all = await location.ReadBeforeAsync(int.MaxValue).ToListAsync();
            Assert.True(location.LastNumber > before + 3, primary[1].BackupStatus!.Error);
            Assert.InRange(all.Count(backup => backup.ScheduledBy != primary.Id), 0, 1);
            Assert.All(all, backup => Assert.Equal((0, null), (backup.Lineage, backup.Missing)));

            // A former primary goes on until it sees its successor's first backup, and then adds no more.
            Assert.All(all, backup => Assert.True(
                backup.ScheduledBy == primary.Id ? backup.Number > before : backup.Number < location.LastNumber - 3));
        });
    }

    // A change of the primary can interrupt a backup or its deletion. What is left looks like a running backup, so
    // pruning keeps it and its neighbors for a day, which this test cannot wait for.
    private async Task RemoveLeftoversAsync()
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(Storage, default);
        await foreach (BackupEntry entry in inventory.ReadAsync())
        {
            if (entry.State == BackupState.Incomplete && entry.Number < inventory.Location.LastNumber - 3)
            {
                await inventory.DeleteAsync(entry.Number);
            }
        }
    }

    private async Task ExpectRestoreAsync(string value)
    {
        InMemoryFileSystem disk = new();
        await using TestCluster restored = new(TestCluster.OnLoopback(1)) { Id = Guid.NewGuid(), NewDisk = _ => disk };
        await BackupArchive.RestoreAsync(Storage, disk, restored.Id, restored.Members[0]);
        ReplicaHost host = await restored.StartNodeAsync(1);

        Assert.Equal(value, await restored.Client.KeyValueStore("kv").GetStringAsync("k"));
        Assert.Equal(value, await restored.Client.KeyValueStore("parts").GetStringAsync("k"));
        await PutAsync(restored, "restored");
        Assert.True(await host.Standby.GetStatusAsync() is { Role: null, Peer: null, AcceptsWrites: true });
        Assert.Empty((await restored.Client.Links("kv").GetStatusAsync()).Links);
    }
}
