using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Runtime;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Placement;

[Trait("Size", "Large")]
public sealed class FullNodeTests
{
    [Fact]
    public async Task A_cluster_whose_nodes_are_all_full_accepts_writes_after_it_has_grown()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(2);
        await cluster.CreatePlacedAsync("a", replicas: 2, partitions: 4, GroupKind.ReplicatedLog);
        ReplicaHost host = cluster.Node(1);
        IReplicatedLog[] partitions = [.. PartitionName.GroupsOf("a", 4).Select(host.OpenLog)];
        byte[] value = new byte[512 << 10];
        new Random(1).NextBytes(value);
        foreach (int record in Enumerable.Range(0, 32))
        {
            await UntilAsync(() => TryWriteAsync(partitions[record % 4]));
        }

        // A full node first writes checkpoints, so they must exist before the disks are sized.
        foreach (HostedGroup group in cluster.Hosts.SelectMany(on => on.Groups, (on, name) => on.FindGroup(name)!))
        {
            await UntilAsync(() =>
            {
                ((HostedGroupClient)group.Client).RequestCheckpoint();
                return group.Client.Status is var status && status.CheckpointId == status.Raft.LastLogId;
            });
        }

        foreach (InMemoryFileSystem disk in Enumerable.Range(1, 2).Select(cluster.DiskOf))
        {
            disk.CapacityBytes -= disk.GetFreeBytes() - new ReplicaHostOptions().DiskReserveBytes + (1 << 20);
        }

        await UntilAsync(async () => (await host.Cluster.ListNodesAsync()).All(node => node.IsDiskFull));
        await cluster.AddNodeAsync(3);
        await cluster.AddNodeAsync(4);
        Assert.False(await TryWriteAsync(partitions[0]));

        await RetryAsync(() => host.Cluster.RebalanceAsync());

        await Task.WhenAll(partitions.Select(partition => UntilAsync(() => TryWriteAsync(partition))));

        async Task<bool> TryWriteAsync(IReplicatedLog log) =>
            (await log.TryAppendAsync(value)).Outcome == WriteOutcome.Committed;
    }
}
