using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

/// <summary>The commands that work on the directory of a node that doesn't run.</summary>
public sealed class QuorumLossTests : IDisposable
{
    private const int Keys = 50;
    private readonly TemporaryDirectory _directory = new("replication-quorum-loss");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task After_two_of_three_are_lost_the_third_goes_on_with_everything_and_new_ones_join()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        int left = await cluster.FollowerAsync();
        int old = cluster.NodeIds.First(id => id != left);
        await WriteAsync(cluster);
        await cluster.CatchUpAsync(left);
        await cluster.KillAllAsync();
        foreach (int lost in cluster.NodeIds.Where(id => id != left && id != old))
        {
            Directory.Delete(cluster.DataDirectory(lost), recursive: true);
        }

        ProgramResult plan = await RunAsync(cluster, left, "recover-quorum");
        Assert.Equal(2, plan.ExitCode);
        Assert.Contains($"--accept-data-loss {cluster.ClusterId}.", plan.Error, StringComparison.Ordinal);
        ProgramResult done =
            await RunAsync(cluster, left, "recover-quorum", "--accept-data-loss", $"{cluster.ClusterId}");
        Assert.True(done.ExitCode == 0, done.Error);
        string audit = await File.ReadAllTextAsync(
            Path.Combine(cluster.DataDirectory(left), "recovery-2.txt"));
        Assert.Contains("whatever was committed after entry", audit, StringComparison.Ordinal);

        await cluster.StartAsync(left);
        await Wait.UntilAsync(
            "the node leads alone", async () => (await cluster.Client.ViewAsync(left)) is { IsLeader: true });
        await AssertAllThereAsync(cluster.Client.Store);
        await cluster.PutAsync("after", "the loss");

        // One of the lost comes back with what it had.
        await cluster.StartAsync(old);
        string reason = $"the cluster was recovered without node {old}";
        await HasLineAsync(cluster[left], reason);
        await HasLineAsync(cluster[old], reason);
        await cluster.PutAsync("after", "its return");
        cluster[old].Kill();
        await cluster[old].WaitForExitAsync(Wait.Patience);

        // With three members again it need not be there any more.
        await using NodeProcess four = await NewNode.StartAsync(cluster, 4, _directory.Path);
        await using NodeProcess five = await NewNode.StartAsync(cluster, 5, _directory.Path);
        ProgramResult joined = await NewNode.MembersAsync(
            cluster, "--add", $"4={AddressOf(four)}", "--add", $"5={AddressOf(five)}");
        Assert.True(joined.ExitCode == 0, joined.Error);
        cluster[left].Kill();
        await cluster[left].WaitForExitAsync(Wait.Patience);
        using ReplicationClient client =
            new(new ReplicationClientOptions { Endpoints = { four.Address, five.Address } });
        await AssertAllThereAsync(client.KeyValueStore("kv"));
    }

    [Fact]
    public async Task A_changed_byte_is_found_with_its_file_and_a_node_in_use_is_left_alone()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        await WriteAsync(cluster);
        int node = await cluster.FollowerAsync();
        await cluster.CatchUpAsync(node);
        Assert.Equal(3, (await RunAsync(cluster, node, "inspect")).ExitCode);
        cluster[node].Terminate();
        Assert.Equal(0, await cluster[node].WaitForExitAsync(Wait.Patience));

        ProgramResult sound = await RunAsync(cluster, node, "inspect");
        Assert.True(sound.ExitCode == 0, sound.Error);
        Assert.Contains("\"group\":\"kv\"", sound.Output, StringComparison.Ordinal);

        using (FileStream log = File.OpenWrite(Path.Combine(cluster.DataDirectory(node), "wal", "log.0")))
        {
            log.Position = 5000;
            log.WriteByte(0xA5);
        }

        foreach (string command in new[] { "inspect", "repair" })
        {
            ProgramResult damaged = await RunAsync(cluster, node, command);
            Assert.Equal(6, damaged.ExitCode);
            Assert.Contains("\"file\":\"wal/log.0\"", damaged.Output, StringComparison.Ordinal);
            Assert.Contains($"node replace {node}", damaged.Error, StringComparison.Ordinal);
        }
    }

    private static async Task WriteAsync(NodeCluster cluster)
    {
        for (int i = 0; i < Keys; i++)
        {
            await cluster.PutAsync($"key{i}", $"{i}");
        }
    }

    private static async Task AssertAllThereAsync(RemoteKeyValueStore store)
    {
        for (int i = 0; i < Keys; i++)
        {
            KeyValueReadResult read = await store.GetAsync(ClusterCalls.Bytes($"key{i}"));
            Assert.Equal(ClusterCalls.Bytes($"{i}"), read.Value.ToArray());
        }
    }

    private static string AddressOf(NodeProcess node) => node.Address.GetLeftPart(UriPartial.Authority);

    private static Task<ProgramResult> RunAsync(
        NodeCluster cluster, int node, string command, params string[] options) => KvNodeProgram.RunAsync(
        [command, "--data-directory", cluster.DataDirectory(node), .. options], Wait.Patience);

    private static Task HasLineAsync(NodeProcess node, string part) => Wait.UntilAsync(
        $"node {node.Launch.NodeId} logs '{part}'",
        () => node.Log.Recent(500).Any(line => line.Contains(part, StringComparison.Ordinal)));
}
