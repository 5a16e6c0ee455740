using System.Text.RegularExpressions;

namespace Replication.SystemTests.Nodes;

/// <summary>A real node on a disk that strace slows down.</summary>
public sealed partial class OverlappingFlushTests
{
    private const int Node = 1;

    [Theory]
    [InlineData(true)]
    [InlineData(false, "--log-flushes-max", "1")]
    public async Task Slow_flushes_overlap_each_by_a_descriptor_of_its_own(bool overlap, params string[] options)
    {
        await using LoadedCluster cluster = await LoadedCluster.InitializeAsync(options);
        await cluster.Nodes.StartAllAsync();
        cluster.StartLoad();
        await cluster.MoreWritesAsync(20);

        ToolResult trace = await Tool.RunAsync("timeout",
        [
            "5", "strace", "-f", "-y", "-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=20000",
            "-p", $"{cluster.Nodes[Node].ProcessId}",
        ]);

        Assert.InRange(MostSyncsAtOnce(trace.Error), overlap ? 2 : 1, overlap ? 4 : 1);
        await cluster.KillAsync(Node);
        await cluster.Nodes.StartAsync(Node);
        await cluster.StopLoadAsync();
        await cluster.AssertNothingLostAsync(compareReplicas: true);
    }

    private static int MostSyncsAtOnce(string trace)
    {
        Dictionary<string, string> descriptorByThread = [];
        int most = 0;
        foreach (Match line in Line().Matches(trace))
        {
            string thread = line.Groups["thread"].Value;
            if (line.Groups["descriptor"] is { Success: true, Value: var descriptor })
            {
                Assert.DoesNotContain(descriptor, descriptorByThread.Values);
                descriptorByThread.Add(thread, descriptor);
                most = Math.Max(most, descriptorByThread.Count);
            }

            if (!line.Value.EndsWith("<unfinished ...>", StringComparison.Ordinal))
            {
                descriptorByThread.Remove(thread);
            }
        }

        return most;
    }

    [GeneratedRegex(
        @"\[pid +(?<thread>\d+)\] (fdatasync\((?<descriptor>\d+)<[^>]*/wal/log\.\d+>|<\.\.\. fdatasync resumed>).*")]
    private static partial Regex Line();
}
