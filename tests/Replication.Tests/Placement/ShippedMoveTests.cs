using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Tests.Encrypting;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Placement;

/// <summary>Moves on real hosts of a group whose log is compacted, so that its files are shipped.</summary>
[Trait("Size", "Large")]
public sealed class ShippedMoveTests
{
    private const int Keys = 100;

    [Fact]
    public async Task An_encrypted_replica_moves_there_and_back_between_nodes_with_different_keys()
    {
        TestKeys[] keys = [new(), new()];
        await using TestCluster cluster = await StartAsync(node => node.KeyWrapper = keys[node.NodeId.Value - 1]);
        string folder = $"{cluster.Node(1).FindGroup("a")!.Id}";
        foreach ((int from, int to) in new[] { (1, 2), (2, 1) })
        {
            await PutAsync(cluster.Node(from), "a", Marker.Text + from);
            await cluster.MoveAsync("a", from, to);
            await UntilAsync(() => !cluster.DiskOf(from).List(DirectoryLayout.Groups).Contains(folder));
            foreach (int node in new[] { from, to })
            {
                await cluster.StopNodeAsync(cluster.Node(node));
                Assert.Empty(Marker.Find(cluster.DiskOf(node)));
                await cluster.StartNodeAsync(node);
            }

            IKeyValueStore store = cluster.Node(to).OpenStore("a");
            Assert.Equal(Marker.Text + from, await RetryAsync(() => store.GetStringAsync("k")));
            for (int key = 0; key < Keys; key++)
            {
                Assert.Equal(ValueOf(key), await RetryAsync(() => store.GetStringAsync($"{key}")));
            }
        }
    }

    [Fact]
    public async Task A_drain_reports_a_target_that_is_above_its_reserve_but_too_small_for_the_copy()
    {
        await using TestCluster cluster = await StartAsync(_ => { });
        InMemoryFileSystem disk = cluster.DiskOf(2);
        disk.CapacityBytes -= disk.GetFreeBytes() - new ReplicaHostOptions().DiskReserveBytes - (2 << 20);

        await RetryAsync(() => cluster.Node(1).Placement.ProposeAsync(new SetDraining(new(1), true), default));

        await UntilAsync(() => cluster.NodesOf("a") is [1] && cluster.Node(1).Placement.Status.Plan().Blocked
            .Any(move => move.Obstacle.EndsWith("Node 2 lacks disk space.", StringComparison.Ordinal)));
        Assert.True((await cluster.PlacementOfAsync("a")).Generation > PlacedGroup.FirstGeneration);
    }

    private static string ValueOf(int key) => Marker.Text + Convert.ToBase64String(Marker.Value(48_000, key));

    private static async Task<TestCluster> StartAsync(Action<ReplicaHostOptions> configure)
    {
        TestCluster cluster = await PlacedCluster.StartAsync(1, options =>
        {
            options.CheckpointLogBytes = 1 << 20;
            configure(options);
        });
        await cluster.CreatePlacedAsync("a", 1);
        for (int key = 0; key < Keys; key++)
        {
            await RetryAsync(() => cluster.Node(1).KeyValueStore("a").PutAsync($"{key}", ValueOf(key)));
        }

        await UntilAsync(() => cluster.Node(1).Status("a").Raft.CompactedIndex.Value > Keys / 2);
        await cluster.AddNodeAsync(2);
        return cluster;
    }
}
