using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

/// <summary>An operator puts the data directory of a node back to an older copy.</summary>
public sealed class RollbackTests : IDisposable
{
    private const int Newcomer = 4;
    private readonly TemporaryDirectory _directory = new("replication-rollback");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task An_older_copy_is_refused_at_every_start_and_its_node_replaced()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        await cluster.PutAsync("key", "1");
        int node = await cluster.FollowerAsync();
        await cluster.CatchUpAsync(node);
        await StopAsync(cluster, node);
        string data = cluster.DataDirectory(node);
        string copy = Path.Combine(_directory.Path, "copy");
        Copy(data, copy);
        await cluster.StartAsync(node);
        await cluster.PutAsync("key", "2");
        await cluster.CatchUpAsync(node);
        await StopAsync(cluster, node);
        Directory.Delete(data, recursive: true);
        Copy(copy, data);

        // The second start shows a higher number than any that was met.
        for (int start = 3; start <= 4; start++)
        {
            NodeProcess old = await cluster.StartAsync(node);
            await Wait.UntilAsync("each of the others refuses it", () =>
                cluster.NodeIds.Where(id => id != node).All(id => old.Log.Recent(500).Any(line =>
                    line.Contains($"Node {id} ", StringComparison.Ordinal)
                    && line.Contains("its disk was restored from an older copy", StringComparison.Ordinal))));
            await cluster.PutAsync("key", $"{start}");
            await StopAsync(cluster, node);
        }

        await using NodeProcess newcomer = await NewNode.StartAsync(cluster, Newcomer, _directory.Path);
        string address = newcomer.Address.GetLeftPart(UriPartial.Authority);
        ProgramResult replaced = await NewNode.MembersAsync(
            cluster, "--add", $"{Newcomer}={address}", "--remove", $"{node}");
        Assert.True(replaced.ExitCode == 0, replaced.Error);

        // One of two old members is gone: nothing commits without the new one.
        await StopAsync(cluster, cluster.NodeIds.First(id => id != node));
        Assert.Equal("4", await cluster.GetAsync("key"));
        await cluster.PutAsync("key", "5");
    }

    private static async Task StopAsync(NodeCluster cluster, int node)
    {
        cluster[node].Terminate();
        Assert.Equal(0, await cluster[node].WaitForExitAsync(Wait.Patience));
    }

    private static void Copy(string from, string to)
    {
        foreach (string path in Directory.EnumerateFiles(from, "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(to, Path.GetRelativePath(from, path));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(path, target);
        }
    }
}
