using KvProcesses.Clients;
using KvProcesses.Processes;
using KvProcesses.Workloads;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

[Trait("Size", "Full")]
public sealed class RollingRestartTests : IDisposable
{
    // Above the size that the client pipelines, so that each write is a call of its own.
    private const int LargeValueBytes = 65 << 10;
    private const int MaxAttempts = 5;

    // A stopping leader forwards writes for this long. The election timeout is longer.
    private static readonly TimeSpan ToleratedStall = TimeSpan.FromMilliseconds(200);

    private readonly List<ReplicationClient> _clients = [];

    public void Dispose() => _clients.ForEach(client => client.Dispose());

    [Fact]
    public async Task A_rolling_restart_fails_no_write()
    {
        // On a busy machine the default timeouts would cause elections and cut slow clients off, which may fail writes.
        await using NodeCluster cluster = await NodeCluster.StartAsync(
            "--election-timeout-min", "2s", "--election-timeout-max", "3s", "--stop-grace", "10s");
        await using RollingRestart load = StartWriters(cluster);

        List<NodeRestart> restarts = [];
        foreach (int node in cluster.NodeIds)
        {
            restarts.Add(await load.RestartAsync(node, settleTime: TimeSpan.Zero));
        }

        Assert.Contains(restarts, restart => restart.WasLeader);
        Require(load.Failures.Count == 0, cluster, load);
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task At_default_timeouts_no_write_fails_in_a_restart_or_a_stall()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        await using RollingRestart load = StartWriters(cluster);
        await RestartWithoutFailureAsync(cluster, load, isLeader: false);
        await RestartWithoutFailureAsync(cluster, load, isLeader: true);

        // This is what an overloaded machine does: the leader gets no CPU time until the others have given up on it.
        int before = load.Failures.Count;
        int leader = await cluster.LeaderAsync();
        cluster[leader].Pause();
        try
        {
            await load.TakeSlowestAsync();
            await load.TakeSlowestAsync();
        }
        finally
        {
            cluster[leader].Resume();
        }

        await load.TakeSlowestAsync();
        Require(load.Failures.Count == before, cluster, load);
    }

    // A restart is repeated only if the cluster stalled during it. A defect in stopping would fail every attempt.
    private static async Task RestartWithoutFailureAsync(NodeCluster cluster, RollingRestart load, bool isLeader)
    {
        for (int attempt = 1; ; attempt++)
        {
            NodeRestart restart = await load.RestartAsync(
                await (isLeader ? cluster.LeaderAsync() : cluster.FollowerAsync()), settleTime: TimeSpan.Zero);
            if (restart.FailedWrites == 0 && restart.WasLeader == isLeader)
            {
                return;
            }

            bool hasStalled = restart.WhileStopping >= ToleratedStall || restart.WhileStarting >= ToleratedStall;
            Require(attempt < MaxAttempts && (hasStalled || restart.FailedWrites == 0), cluster, load);
        }
    }

    private static void Require(bool condition, NodeCluster cluster, RollingRestart load)
    {
        if (!condition)
        {
            Assert.Fail(string.Join('\n', load.Failures.Concat(
                cluster.NodeIds.SelectMany(node => File.ReadLines(cluster.LogFile(node))))));
        }
    }

    private RollingRestart StartWriters(NodeCluster cluster)
    {
        _clients.Add(Connect(cluster, discovers: true, 1, 2, 3));

        // One of these clients cannot reach the leader, so a follower forwards its writes.
        _clients.Add(Connect(cluster, discovers: false, 1, 2));
        _clients.Add(Connect(cluster, discovers: false, 2, 3));
        _clients.Add(Connect(cluster, discovers: false, 3, 1));
        IEnumerable<RemoteKeyValueStore> stores = _clients.Select(client => client.KeyValueStore(ClusterClient.Group));
        return new(
            cluster,
            [.. stores.SelectMany(store => new[] { (store, 16), (store, 16), (store, LargeValueBytes) })])
        {
            DowntimePause = TimeSpan.FromMilliseconds(100),
        };
    }

    private static ReplicationClient Connect(NodeCluster cluster, bool discovers, params int[] nodes)
    {
        ReplicationClientOptions options = new()
        {
            DiscoverMembers = discovers,
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience,
        };
        Array.ForEach(nodes, node => options.Endpoints.Add(cluster.Addresses[node]));
        return new ReplicationClient(options);
    }
}
