using KvProcesses.Processes;

namespace Replication.ProcessTests.Support;

/// <summary>What tests ask of a cluster of processes.</summary>
internal static class ClusterCalls
{
    public static byte[] Bytes(string text) => System.Text.Encoding.UTF8.GetBytes(text);

    public static async Task<int> FollowerAsync(this NodeCluster cluster)
    {
        int leader = await cluster.LeaderAsync();
        return cluster.NodeIds.First(id => id != leader);
    }

    /// <summary>Repeats a put until it commits.</summary>
    public static Task PutAsync(this NodeCluster cluster, string key, string value) => UntilAsync(async () =>
        (await cluster.Client.Store.TryPutAsync(Bytes(key), Bytes(value))).Outcome == WriteOutcome.Committed);

    public static Task<string?> GetAsync(this NodeCluster cluster, string key) =>
        cluster.Client.Store.GetStringAsync(key);

    /// <summary>Waits until a node has applied what the leader has committed.</summary>
    public static async Task CatchUpAsync(this NodeCluster cluster, int node)
    {
        long target = (await cluster.Client.ViewAsync(await cluster.LeaderAsync()))!.CommitIndex;
        await UntilAsync(async () => (await cluster.Client.ViewAsync(node))?.AppliedIndex >= target);
    }
}
