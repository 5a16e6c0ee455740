using KvProcesses.Processes;

namespace Replication.SystemTests.Native;

/// <summary>The native executable takes the same limits from its environment as the portable tool.</summary>
public sealed class StartupTests
{
    [Theory]
    [InlineData("open-file limit of 2048", "prlimit --nofile=512:2048")]
    [InlineData("memory limit of 384 MiB", "env DOTNET_GCHeapHardLimit=0x18000000")]
    [InlineData("memory limit of 256 MiB", "env COMPlus_GCHeapHardLimit=10000000")]
    [InlineData("Server GC with 2 heap(s) and up to 16 MiB", "env DOTNET_GCHeapCount=2")]
    [InlineData("may take 32 MiB of a heap limit of 192", "env DOTNET_GCHeapCount=2 DOTNET_GCHeapHardLimit=0xC000000")]
    public async Task A_node_logs_the_limit_that_its_environment_allows(string expected, string wrapper)
    {
        using TemporaryDirectory directory = new("replication-startup");
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = directory.Path,
            Assembly = ToolProgram.Location,
            Nodes = 1,
            Wrapper = wrapper.Split(' '),
        });

        await nodes.StartAllAsync();

        await nodes[1].Log.WaitForAsync(expected);
    }
}
