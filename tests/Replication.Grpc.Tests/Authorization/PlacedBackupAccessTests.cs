using Replication.Access;
using Replication.Backup;
using Replication.Grpc.Tests.Placement;

namespace Replication.Grpc.Tests.Authorization;

/// <summary>Nodes 1 and 2 may store "orders", and node 3 may not even pass it on.</summary>
public sealed class PlacedBackupAccessTests() : GuardedNodeTest("eu", "us")
{
    [Fact]
    public async Task A_backup_reaches_only_allowed_regions_whichever_node_is_asked()
    {
        string text = Policy.Replace("[kv]", "[orders]", StringComparison.Ordinal)
            + "residency: [{stores: [orders], placement: [eu], egress: [eu]}]";
        foreach (GrpcTransport node in Cluster.Transports.Values)
        {
            node.Access!.Update(AccessPolicy.Parse(text));
        }

        await new PlacedCluster(Cluster).CreateAsync("orders", replicas: 1, partitions: 2);
        DirectoryInfo folder = Directory.CreateTempSubdirectory("replication-backup-");
        try
        {
            DirectoryBackupStorage storage = new(folder.FullName);
            BackupOptions orders = new() { Groups = ["orders"] };

            await DeniedAsync(() => Cluster[3].BackupAsync(storage, orders), "residency");
            await DeniedAsync(() => From("us", node: 1).BackupAsync(storage, orders), "residency");
            await Cluster[2].BackupAsync(storage, orders);
            await From("eu", node: 3).BackupAsync(storage, orders);

            Assert.Equal(
                [2, 2], (await BackupArchive.VerifyAsync(storage)).Select(backup => backup.Groups[0].Partitions.Count));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private ReplicationClient From(string region, int node) => Connect(
        options => (options.Certificate, options.DiscoverMembers) =
            (Authority.Issue(["urn:root"], Principal.RegionName(region)), true),
        Cluster.Transports[node].Address);
}
