namespace Replication.SystemTests.Nodes;

/// <summary>The heap of a real node; needs Linux.</summary>
public sealed class NodeHeapTests
{
    private const int Node = 1;

    // The workstation collector ends that thread after 20 s without work.
    [Fact]
    public async Task A_node_has_the_thread_for_background_collections_from_its_start_and_keeps_it()
    {
        await using LoadedCluster cluster = await LoadedCluster.InitializeAsync();
        await cluster.Nodes.StartAllAsync();
        Assert.Contains(".NET BGC", ThreadsOf(cluster.Nodes[Node].ProcessId));

        await Task.Delay(TimeSpan.FromSeconds(25));

        Assert.Contains(".NET BGC", ThreadsOf(cluster.Nodes[Node].ProcessId));
    }

    private static string[] ThreadsOf(int process) =>
        [.. Directory.GetDirectories($"/proc/{process}/task").Select(NameOf)];

    private static string NameOf(string thread)
    {
        try
        {
            return File.ReadAllText(Path.Combine(thread, "comm")).TrimEnd();
        }
        catch (IOException)
        {
            // It has ended meanwhile.
            return "";
        }
    }
}
