using System.Globalization;

namespace Replication.SystemTests.Nodes;

/// <summary>The heap of a real node; needs Linux 6.1 on x64, with transparent huge pages.</summary>
public sealed class NodeHeapTests
{
    private const int Node = 1;

    // The log's direct writes have one of their own.
    private const long SeveralPagesKibibytes = 8 << 10;

    [Fact]
    public async Task The_heap_moves_into_huge_pages_and_writes_go_on()
    {
        await using LoadedCluster cluster = await LoadedCluster.InitializeAsync();
        await cluster.Nodes.StartAllAsync();
        cluster.StartLoad();
        await cluster.MoreWritesAsync(20);
        int process = cluster.Nodes[Node].ProcessId;

        await LoadedCluster.EventuallyAsync(
            "the node has huge pages", () => Task.FromResult(HugeKibibytesOf(process) >= SeveralPagesKibibytes));

        Assert.Contains("huge pages", ThreadsOf(process));
        await cluster.MoreWritesAsync(20);
        await cluster.StopLoadAsync();
        await cluster.AssertNothingLostAsync(compareReplicas: true);
    }

    [Fact]
    public async Task Huge_pages_can_be_left_alone()
    {
        await using LoadedCluster cluster = await LoadedCluster.InitializeAsync("--huge-pages", "false");
        await cluster.Nodes.StartAllAsync();
        await cluster.LeaderAsync();

        Assert.DoesNotContain("huge pages", ThreadsOf(cluster.Nodes[Node].ProcessId));
    }

    // Linux keeps fifteen characters of a thread's name.
    [Fact]
    public async Task A_node_looks_whether_to_collect_early()
    {
        await using LoadedCluster cluster = await LoadedCluster.InitializeAsync();
        await cluster.Nodes.StartAllAsync();

        await LoadedCluster.EventuallyAsync("the node has the thread for it",
            () => Task.FromResult(ThreadsOf(cluster.Nodes[Node].ProcessId).Contains("early collectio")));
    }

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

    private static long HugeKibibytesOf(int process) => long.Parse(
        File.ReadLines($"/proc/{process}/smaps_rollup")
            .Single(line => line.StartsWith("AnonHugePages:", StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1],
        CultureInfo.InvariantCulture);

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
