using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Revisions;

internal static class StoreClusters
{
    /// <summary>Starts nodes in the regions r1, r2 and so on, and waits for a leader.</summary>
    public static async Task<TestCluster> StartAsync(
        int nodes, Action<ReplicaHostOptions>? configure = null, TimeProvider? time = null)
    {
        TestCluster cluster = await TestCluster.StartAsync(
            options =>
            {
                (options.ReadTimeout, options.WriteTimeout) = (Patience, Patience);
                configure?.Invoke(options);
            },
            definition => definition.ReplicatedLogs.Clear(),
            time,
            [.. Enumerable.Range(1, nodes).Select(id => Member(id) with { Region = $"r{id}" })]);
        await cluster.LeaderAsync();
        return cluster;
    }

    /// <summary>Starts a node that allows 8 MiB of history per log entry.</summary>
    public static Task<TestCluster> StartWithLittleMemoryAsync() =>
        StartAsync(1, options => options.MemoryLimitBytes = 256 << 20);

    public static KeyValueStore Kv(this ReplicaHost host) => host.KeyValueStore(Store);

    public static async Task<KeyValueStore> KvAsync(this TestCluster cluster) => (await cluster.LeaderAsync()).Kv();

    public static async Task StopAllAsync(this TestCluster cluster)
    {
        // The leader stops first, so that it does not wait to hand over to a stopped node.
        foreach (ReplicaHost host in cluster.Hosts.OrderBy(host => host.Status(Store).Raft.Leader != host.NodeId))
        {
            await cluster.StopNodeAsync(host);
        }
    }

    public static async Task<KeyValueStore> RestartAllAsync(this TestCluster cluster)
    {
        int[] nodes = [.. cluster.Hosts.Select(host => host.NodeId.Value)];
        await cluster.StopAllAsync();
        foreach (int node in nodes)
        {
            await cluster.StartNodeAsync(node);
        }

        return await cluster.KvAsync();
    }

    /// <summary>Gets the oldest revision that can be read.</summary>
    public static async Task<long> OldestAsync(this KeyValueStore store)
    {
        await store.GetAsync(Bytes("any"));
        try
        {
            return (await store.GetAsync(Bytes("any"), ReadConsistency.Snapshot(1))).Revision;
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.Compacted)
        {
            return error.AvailableRevision;
        }
    }
}
