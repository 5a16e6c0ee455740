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
        // On a busy machine the default timeouts would cause elections and cut slow clients off, which may fail writes.
        await using TestCluster cluster = await TestCluster.StartAsync(
            "--election-timeout-min", "2s", "--election-timeout-max", "3s", "--stop-grace", "10s");
        using ReplicationClient roaming = Connect(cluster, discovers: true, 1, 2, 3);

        // One of these clients cannot reach the leader, so a follower forwards its writes.
        using ReplicationClient first = Connect(cluster, discovers: false, 1, 2);
        using ReplicationClient second = Connect(cluster, discovers: false, 2, 3);
        using ReplicationClient third = Connect(cluster, discovers: false, 3, 1);
        IEnumerable<RemoteKeyValueStore> stores =
            new[] { roaming, first, second, third }.Select(client => client.KeyValueStore(ClusterClient.Group));
        await using RollingRestart load = new(
            cluster.Nodes,
            [.. stores.SelectMany(store => new[] { (store, 16), (store, 16), (store, LargeValueBytes) })])
        {
            DowntimePause = TimeSpan.FromMilliseconds(100),
        };

        List<NodeRestart> restarts = [];
        foreach (int node in cluster.Nodes.NodeIds)
        {
            restarts.Add(await load.RestartAsync(node, settleTime: TimeSpan.Zero));
        }

        Assert.Contains(restarts, restart => restart.WasLeader);
        if (load.Failures.Count > 0)
        {
            Assert.Fail(string.Join('\n', load.Failures.Concat(
                cluster.Nodes.NodeIds.SelectMany(node => File.ReadLines(cluster.Nodes.LogFile(node))))));
        }
    }

    private static ReplicationClient Connect(TestCluster cluster, bool discovers, params int[] nodes)
    {
        ReplicationClientOptions options = new()
        {
            DiscoverMembers = discovers,
            CallTimeout = TestCluster.Patience,
            AttemptTimeout = TestCluster.Patience,
        };
        Array.ForEach(nodes, node => options.Endpoints.Add(cluster.Nodes.Addresses[node]));
        return new ReplicationClient(options);
    }
}
