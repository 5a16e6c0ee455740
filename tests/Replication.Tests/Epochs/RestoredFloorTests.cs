using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Tests.Backup;
using Replication.Tests.Hosting;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Epochs;

/// <summary>The epochs of stores that are created after a restore.</summary>
public sealed class RestoredFloorTests : BackupTestBase
{
    [Theory]
    [InlineData(false, null, 6)]
    [InlineData(true, null, 6)]
    [InlineData(false, 30, 30)]
    public async Task A_new_member_knows_the_epoch_of_a_missing_store(bool isDeleted, int? epoch, int expected)
    {
        await CreateAsync(Source, "locks");
        await Source.Links("locks").RaiseEpochAsync(5);
        await (isDeleted ? DeleteAsync(Source, "locks") : Task.CompletedTask);
        await CreateAsync(Source, "kept");
        await BackUpAsync();
        InMemoryFileSystem disk = new();
        await RestoreToAsync(disk, new() { Groups = ["kept"], Epoch = epoch });
        await using TestCluster cluster = new() { Configure = Configure };
        ReplicaHost one = await cluster.StartNodeAsync(1, disk);
        ReplicaHost two = await cluster.StartJoinerAsync(2);
        await ChangeAllAsync(one, new() { Voters = [TestCluster.Member(2)] });

        await CreateAsync(two, "locks");

        Assert.Equal((expected, expected), (two.FindGroup("locks")!.Record.Epoch, await WriteEpochAsync(two)));
    }

    [Fact]
    public async Task A_held_store_takes_writes_and_any_leader_raises_it_at_the_upgrade()
    {
        bool isHeld = true;
        await using TestCluster source = await TestCluster.StartAsync(Hold, founders: [TestCluster.Member(1)]);
        await CreateAsync(source.Node(1), "locks");
        await WriteEpochAsync(source.Node(1));
        await source.Node(1).BackupAsync(Location);
        InMemoryFileSystem disk = new();
        await RestoreToAsync(disk);
        using TornTailTests.LineLog log = new();
        await using TestCluster cluster = new() { Configure = Hold, Loggers = log };
        ReplicaHost one = await cluster.StartNodeAsync(1, disk);

        await DeleteAsync(one, "locks");
        await CreateAsync(one, "locks");

        Assert.Equal(1, await WriteEpochAsync(one));
        await Wait.UntilAsync(
            () => log.Lines.Any(line => line.Contains("below epoch 2", StringComparison.Ordinal)));
        Assert.Equal(1, CatalogCodec.WriteChanges(((CatalogMachine)one.CatalogGroup!.Own!).State.Changes)[0]);

        isHeld = false;
        ReplicaHost two = await cluster.StartJoinerAsync(2);
        await ChangeAllAsync(one, new() { Voters = [TestCluster.Member(2)] });
        await RetryAsync(() => one.ChangeMembershipAsync("locks", new() { Removed = [one.NodeId] }));
        await cluster.StopNodeAsync(one);
        await cluster.StartNodeAsync(1, disk);
        await Wait.UntilAsync(async () => await WriteEpochAsync(two) == 2);

        void Hold(ReplicaHostOptions options)
        {
            Configure(options);
            options.HoldUpgrade = isHeld;
        }
    }

    private static async Task<int> WriteEpochAsync(ReplicaHost host) =>
        (await RetryAsync(() => host.KeyValueStore("locks").PutAsync("k", "v"))).Position.Epoch;
}
