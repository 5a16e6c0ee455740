using System.Text.Json.Nodes;
using Replication.Backup;
using Replication.Hosting;
using Replication.Kv;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Storage.Files;

namespace Replication.Tests.Backup;

public sealed class BackupUpgradeTests : BackupTestBase
{
    [Fact]
    public async Task Format_2_and_long_holds_wait_for_the_upgrade_and_the_chain_continues()
    {
        bool isHeldBack = true;
        await using TestCluster cluster = await TestCluster.StartAsync(
            options => options.HoldUpgrade = isHeldBack, founders: [TestCluster.Member(1)]);
        Source = await cluster.LeaderAsync();
        KeyValueStore store = Source.KeyValueStore(TestCluster.Store);
        await store.PutAsync("old", "1");
        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.HoldHistoryAsync(1, 2, TimeSpan.FromHours(25)).AsTask());
        Assert.Equal(StoreError.UpgradePending, error.Error);

        // A replica of release 0.2 would skip this entry as malformed.
        await Source.FindGroup(TestCluster.Store)!.Client.ProposeAsync(
            StoreCommand.Of(StoreCommandKind.Hold, 1, 2, RevisionMachine.MaxHoldMilliseconds + 1).ToPayload(), default);
        Assert.Matches("only 1 day", Assert.Single((await BackUpAsync()).Warnings));
        Assert.Equal((1, 1), (FormatOf(1), await HeldDaysAsync()));

        isHeldBack = false;
        await cluster.StopNodeAsync(Source);
        Source = await cluster.StartNodeAsync(1);
        await Wait.UntilAsync(() => HeadOf(Source) is { IsUpgraded: true });
        store = Source.KeyValueStore(TestCluster.Store);
        await store.PutAsync("new", "2");
        Assert.True(await BackUpAsync(incremental: true) is { Warnings: [], Groups: [_, { IsIncremental: true }] });
        Assert.Equal((2, 8), (FormatOf(2), await HeldDaysAsync()));
        await Source.BackupAsync(Location, new() { Incremental = true, HoldDuration = TimeSpan.FromDays(30) });
        Assert.Equal(30, await HeldDaysAsync());
        await Assert.ThrowsAsync<ArgumentException>(
            () => Source.BackupAsync(Location, new() { HoldDuration = TimeSpan.FromDays(30.001) }));

        foreach (int backup in (int[])[1, 3])
        {
            InMemoryFileSystem disk = new();
            await RestoreToAsync(disk, new RestoreOptions { Backup = backup });
            await using TestCluster restored = new() { Configure = options => options.HoldUpgrade = true };
            ReplicaHost host = await restored.StartNodeAsync(1, disk);
            Assert.Equal(backup == 3 ? 2 : 1, (await DumpAsync(host.KeyValueStore(TestCluster.Store))).Length);
            Assert.Equal(backup == 3, HeadOf(host)!.IsUpgraded);
        }
    }

    private static StoreHead? HeadOf(ReplicaHost host) =>
        host.FindGroup(TestCluster.Store)!.Duties!.Machine.PublishedHead;

    private async Task<int> HeldDaysAsync()
    {
        await Source.ReadBarrierAsync(TestCluster.Store);
        var until = DateTimeOffset.FromUnixTimeMilliseconds(Assert.Single(HeadOf(Source)!.Holds).Until);
        return (int)Math.Round((until - DateTimeOffset.UtcNow).TotalDays);
    }

    private int FormatOf(int backup) =>
        (int)JsonNode.Parse(File.ReadAllText(Path.Combine(Folder, $"backup-{backup:D6}.manifest.json")))!["format"]!;
}
