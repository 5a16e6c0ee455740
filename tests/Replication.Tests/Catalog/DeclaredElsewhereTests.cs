using Replication.Backup;
using Replication.Geo;
using Replication.Hosting;
using Replication.Tests.Geo;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

/// <summary>Declarations in clusters that got their data from another one.</summary>
[Trait("Size", "Large")]
public sealed class DeclaredElsewhereTests : IDisposable
{
    private const string Added = "invoices";

    private readonly string _folder = Directory.CreateTempSubdirectory("replication-declared-").FullName;
    private bool _isNextVersion;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_restored_cluster_grows_and_gets_a_new_store_on_all_nodes()
    {
        await using TestCluster cluster = await StartAsync(define: Define, founders: [Member(1)]);
        await cluster.Node(1).KeyValueStore(Store).PutStringAsync("1", "tea");
        await cluster.Node(1).BackupAsync(new DirectoryBackupStorage(_folder));
        await cluster.StopNodeAsync(cluster.Node(1));
        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(new DirectoryBackupStorage(_folder), disk, ClusterId, Member(1));
        await cluster.StartNodeAsync(1, disk);

        ReplicaHost joiner = await GrowAndDeployAsync(cluster);

        await joiner.ReadBarrierAsync(Added);
        Assert.Equal("(1 2 3)", $"{joiner.Status(Added).Raft.Membership}");
        Assert.Equal("tea", await joiner.KeyValueStore(Store).GetStringAsync("1"));
    }

    [Fact]
    public async Task A_store_that_a_grown_standby_declares_follows_the_primary()
    {
        await using Sites sites = new();
        Site primary = await sites.AddAsync("east", define: definition => definition.KeyValueStores.Add(Added));
        Site standby = await sites.AddAsync("west", define: Define);
        await primary.Host.KeyValueStore(Added).PutStringAsync("1", "paid");
        ReplicaHost joiner = await GrowAndDeployAsync(standby.Cluster);

        await joiner.Links(Added).CreateAsync(standby.From(primary));

        await UntilAsync(() => joiner.FindLinks(Added)!.Status is { Role: GeoRole.Standby, IsSeeding: false });
        Assert.Equal("paid", await joiner.KeyValueStore(Added).GetStringAsync("1", ReadConsistency.ConsistentPrefix));
    }

    private void Define(ReplicaHostDefinition definition)
    {
        if (_isNextVersion)
        {
            definition.KeyValueStores.Add(Added);
        }
    }

    private async Task<ReplicaHost> GrowAndDeployAsync(TestCluster cluster)
    {
        foreach (int id in Enumerable.Range(2, 2))
        {
            await cluster.StartJoinerAsync(id);
            await cluster.Node(1).Cluster.AddNodeAsync(Member(id)).WaitAsync(Patience);
        }

        await cluster.StopNodeAsync(cluster.Node(3));
        _isNextVersion = true;
        return await cluster.StartNodeAsync(3);
    }
}
