using Replication.Hosting;
using Replication.Tests.Backup;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Epochs;

/// <summary>The epochs of stores that are created after a restore.</summary>
[Trait("Size", "Large")]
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

    private static async Task<int> WriteEpochAsync(ReplicaHost host) =>
        (await RetryAsync(() => host.KeyValueStore("locks").PutAsync("k", "v"))).Position.Epoch;
}
