using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

/// <summary>A node that was initialized to join a cluster which is there already.</summary>
public sealed class JoiningTests
{
    private const int Joiner = 4;

    [Fact]
    public async Task A_node_that_joins_connects_to_the_members_and_takes_part_in_nothing()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync("--log-level", "Debug");
        await cluster.PutAsync("key", "value");
        int leader = await cluster.LeaderAsync();
        long term = (await cluster.Client.ViewAsync(leader))!.Term;
        using TemporaryDirectory directory = new("replication-joiner");

        await using NodeProcess joiner = await NewNode.StartAsync(cluster, Joiner, directory.Path);

        foreach (int member in cluster.NodeIds)
        {
            await HasLineAsync(joiner, $"Connected to node {member} ");
            await HasLineAsync(cluster[member], $"Node {Joiner} connected, but is not in any membership");
            await HasLineAsync(cluster[member], $"Connected to node {Joiner} ");
        }

        // Longer than any election timeout: it had its chances.
        await Task.Delay(TimeSpan.FromSeconds(2));
        using NodeApi api = new(Joiner, joiner.Address, ClusterClient.Group);
        NodeView? view = null;
        await Wait.UntilAsync("the joiner responds", async () => (view = await api.TryViewAsync()) != null);
        Assert.NotNull(view);
        Assert.False(view.IsLeader);
        Assert.Equal(0, view.Term);
        Assert.Equal(0, view.AppliedIndex);
        Assert.Equal(leader, await cluster.LeaderAsync());
        Assert.Equal(term, (await cluster.Client.ViewAsync(leader))!.Term);
        await cluster.PutAsync("key", "value2");
    }

    private static Task HasLineAsync(NodeProcess node, string part) => Wait.UntilAsync(
        $"node {node.Launch.NodeId} logs '{part}'",
        () => node.Log.Recent(500).Any(line => line.Contains(part, StringComparison.Ordinal)));
}
