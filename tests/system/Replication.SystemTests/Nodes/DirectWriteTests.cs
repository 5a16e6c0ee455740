using System.Text.RegularExpressions;

namespace Replication.SystemTests.Nodes;

/// <summary>What a real node asks of the kernel for its write-ahead log; needs a temporary directory on a file system
/// with direct writes.</summary>
public sealed partial class DirectWriteTests
{
    private const int Node = 1;
    private const int Direct = 0x4000;

    [Theory]
    [InlineData(true)]
    [InlineData(false, "--direct-log-writes", "false")]
    [InlineData(false, "--stores", "kv,other")]
    public async Task The_log_of_one_store_is_written_past_the_page_cache_and_every_log_is_synced(
        bool isOn, params string[] options)
    {
        // strace can slow flushes so much that they overlap, and overlapping flushes use the page cache.
        await using LoadedCluster cluster = await LoadedCluster.InitializeAsync([.. options, "--log-flushes-max", "1"]);
        await cluster.Nodes.StartAllAsync();
        cluster.StartLoad();
        await cluster.MoreWritesAsync(20);
        int process = cluster.Nodes[Node].ProcessId;

        ToolResult trace = await Tool.RunAsync(
            "timeout", ["3", "strace", "-f", "-y", "-s", "0", "-e", "trace=pwrite64,fdatasync", "-p", $"{process}"]);

        IEnumerable<Match> calls = LogCall().Matches(trace.Error);
        Assert.Contains(calls, call => call.Groups["call"].Value == "fdatasync");
        IEnumerable<string> written = calls.Where(call => call.Groups["call"].Value == "pwrite64")
            .Select(call => call.Groups["descriptor"].Value).Distinct();
        Assert.Equal([isOn], written.Select(descriptor => (FlagsOf(process, descriptor) & Direct) != 0).Distinct());
        await cluster.StopLoadAsync();
        await cluster.AssertNothingLostAsync(compareReplicas: true);
    }

    private static int FlagsOf(int process, string descriptor) => Convert.ToInt32(
        File.ReadLines($"/proc/{process}/fdinfo/{descriptor}")
            .Single(line => line.StartsWith("flags:", StringComparison.Ordinal)).Split('\t')[1],
        8);

    [GeneratedRegex(@"(?<call>pwrite64|fdatasync)\((?<descriptor>\d+)<[^>]*/wal/log\.\d+>")]
    private static partial Regex LogCall();
}
