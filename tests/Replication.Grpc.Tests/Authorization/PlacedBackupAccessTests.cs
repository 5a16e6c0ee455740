using Replication.Access;
using Replication.Backup;
using Replication.Backup.Copying;
using Replication.Grpc.Tests.Placement;

namespace Replication.Grpc.Tests.Authorization;

/// <summary>Nodes 1 and 2 may store "orders", and node 3 may not even pass it on.</summary>
[Trait("Size", "Large")]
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

        await Cluster.CreateAsync("orders", replicas: 1, partitions: 2);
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

    [Fact]
    public async Task A_restored_copy_escapes_neither_the_rights_nor_the_residency_of_its_original()
    {
        string text = Policy.Replace("[kv]", "[orders, same]", StringComparison.Ordinal)
            + "  - {principals: [app], stores: [open], allow: [read, write, admin]}\n"
            + "residency: [{stores: [orders, same], placement: [eu, ch]}, {stores: [open], placement: [eu]},"
            + " {stores: [wide], placement: [eu, us]}]";
        foreach (GrpcTransport node in Cluster.Transports.Values)
        {
            node.Access!.Update(AccessPolicy.Parse(text));
        }

        TestCluster cluster = Cluster;
        await cluster.CreateAsync("orders", replicas: 2);
        DirectoryBackupStorage storage = new(PathOf("backups"));
        ReplicationClient root = From("eu", node: 3);
        await root.BackupAsync(storage, new() { Groups = ["orders"] });
        await Wait.UntilAsync(() => Cluster[3].Router.View.Catalog.HasRecord);

        await DeniedAsync(() => RestoreAsync(Holding("urn:app"), "open", allows: true), "in 'orders'");
        await DeniedAsync(() => RestoreAsync(From("us", node: 1), "same", allows: true), "residency");
        await DeniedAsync(() => RestoreAsync(root, "free", allows: true), "escape the residency");
        await DeniedAsync(() => RestoreAsync(root, "wide", allows: true), "escape the residency");
        await DeniedAsync(() => RestoreAsync(root, "open", allows: false), "lines 9, 10, 11 of the policy");
        Assert.DoesNotContain(await root.ListStoresAsync(), store => store.Origin is not null);
        await PlacedGroups.RetryAsync(() => RestoreAsync(root, "same", allows: false));
        await PlacedGroups.RetryAsync(() => RestoreAsync(root, "open", allows: true));

        Assert.Equal([1, 2], cluster.NodesOf("open").Order());

        Task RestoreAsync(ReplicationClient client, string name, bool allows) =>
            new CopyRestore(client.Restores(null, allows), name, default)
                .RunAsync(storage, new() { Groups = ["orders"] });
    }

    private ReplicationClient From(string region, int node) => Connect(
        options => (options.Certificate, options.DiscoverMembers) =
            (Authority.Issue(["urn:root"], Principal.RegionName(region)), true),
        Cluster.Transports[node].Address);
}
