using Replication.Backup;
using Replication.Backup.Copying;

namespace Replication.Grpc.Tests.Continuity;

[Trait("Size", "Large")]
public sealed class RestoredCopyLineageTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("replication-lineage-");

    private DirectoryBackupStorage Storage => new(_folder.FullName);

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task A_store_under_its_old_name_continues_the_lineage_only_in_its_own_cluster()
    {
        await using TestCluster production = await TestCluster.StartOnLoopbackAsync(1);
        await using TestCluster trial = await TestCluster.StartOnLoopbackAsync(1);
        await Wait.UntilAsync(() =>
            production[1].Router.View.Catalog.HasRecord && trial[1].Router.View.Catalog.HasRecord);
        (ReplicationClient owner, ReplicationClient other) = (production.Connect(), trial.Connect());
        await owner.CreateStoreAsync("only");
        await owner.KeyValueStore("only").PutStringAsync("k", "v");
        await BackUpAsync(owner, "only");

        await RestoreAsync(other);
        Assert.Equal(2, await BackUpAsync(other, "only"));

        await owner.DeleteStoreAsync("only");
        await RestoreAsync(owner);
        Assert.Equal(0, await BackUpAsync(owner, "only"));

        // No history tells the clusters apart here.
        Assert.Equal(2, await BackUpAsync(other, "kv"));
    }

    private Task<CopyResult> RestoreAsync(ReplicationClient client) =>
        new CopyRestore(client.Restores(), "only", default).RunAsync(Storage, new() { Groups = ["only"], Backup = 1 });

    private async Task<int> BackUpAsync(ReplicationClient client, string store) =>
        (await client.BackupAsync(Storage, new() { Groups = [store] })).Lineage;
}
