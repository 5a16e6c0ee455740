using KvProcesses.Clients;
using KvProcesses.Workloads;
using Replication.Grpc;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

public sealed class RollingRestartTests
{
    // Above the size that the client pipelines, so that each write is a call of its own.
    private const int LargeValueBytes = 65 << 10;

    [Fact]
    public async Task A_rolling_restart_fails_no_write()
    {
        // Long election timeouts keep a busy machine from causing elections, which may fail writes.
        await using TestCluster cluster =
            await TestCluster.StartAsync("--election-timeout-min", "2s", "--election-timeout-max", "3s");
        using ReplicationClient first = PinnedTo(cluster, 1, 2);
        using ReplicationClient second = PinnedTo(cluster, 2, 3);
        using ReplicationClient third = PinnedTo(cluster, 3, 1);
        RemoteKeyValueStore[] stores =
        [
            cluster.Store, first.KeyValueStore(ClusterClient.Group), second.KeyValueStore(ClusterClient.Group),
            third.KeyValueStore(ClusterClient.Group),
        ];
        await using RollingRestart load = new(
            cluster.Nodes,
            [.. stores.SelectMany(store => new[] { (store, 16), (store, 16), (store, LargeValueBytes) })]);

        List<NodeRestart> restarts = [];
        foreach (int node in cluster.Nodes.NodeIds)
        {
            restarts.Add(await load.RestartAsync(node, settleTime: TimeSpan.Zero));
        }

        Assert.Contains(restarts, restart => restart.WasLeader);
        Assert.True(load.Failures.Count == 0, string.Join('\n', load.Failures));
    }

    // One of these clients cannot reach the leader, so a follower forwards its writes.
    private static ReplicationClient PinnedTo(TestCluster cluster, int node, int fallback) =>
        new(new ReplicationClientOptions
        {
            Endpoints = { cluster.Nodes.Addresses[node], cluster.Nodes.Addresses[fallback] },
            DiscoverMembers = false,
        });
}
