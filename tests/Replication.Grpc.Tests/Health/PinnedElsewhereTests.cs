using Replication.Backup;
using Replication.Grpc.Tests.Scaling;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Health;

/// <summary>Node 3 has only an unused replica of a store that is pinned to nodes 1 and 2.</summary>
[Trait("Size", "Large")]
public sealed class PinnedElsewhereTests : IDisposable
{
    private const string Store = "kv";

    private readonly string _folder = Directory.CreateTempSubdirectory("replication-pinned-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_node_outside_a_pinned_store_is_ready_and_leaves_its_backup_to_the_members()
    {
        ClusterMember[] members = TestCluster.OnLoopback(3);
        await using TestCluster cluster = new(members);
        await cluster.StartNodesAsync(1, 2, 3);
        await UntilAsync(() => cluster[1].Placement.View.Placement.HasRecord);

        // Without another group, the change would take node 3 out of the cluster.
        await Growth.RepeatAsync(() => cluster[1].CreateStoreAsync("all"));
        await Growth.RepeatAsync(
            () => cluster[1].ChangeMembershipAsync(Store, new() { Removed = [new(3)] }));
        await UntilAsync(() => cluster[3].Placement.FindPinnedElsewhere(Store) is not null);
        await Growth.RepeatAsync(() => cluster[1].DeleteStoreAsync("all"));
        await UntilAsync(() => cluster[3].Groups is [Store]);

        await UntilAsync(cluster.Transports[3].Services.IsReadyAsync);

        DirectoryBackupStorage backups = new(_folder);
        using ReplicationClient client = new(new ReplicationClientOptions { Endpoints = { members[2].Address } });
        Assert.Equal(Store, Assert.Single((await client.BackupAsync(backups)).Groups).Name);
        BackupException refusal = await Assert.ThrowsAsync<BackupException>(() => cluster[3].BackupAsync(backups));
        Assert.Contains("pinned to other nodes (1 2)", refusal.Message, StringComparison.Ordinal);
    }
}
