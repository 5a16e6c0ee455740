using System.Text.Json.Nodes;
using KvProcesses.Processes;

namespace Replication.ProcessTests.Commands;

public sealed class SalvageCommandTests : ToolTestBase
{
    [Fact]
    public async Task It_lists_the_losses_and_prints_a_command_that_starts_the_saved_node()
    {
        string[] connection = [];
        await WithDevAsync(["--nodes", "1", "--data-directory", PathOf("dev")], () =>
        {
            connection = Connection;
            return SucceedAsync("put", "key", "value");
        });
        File.Delete(PathOf("dev/node1/wal/state"));
        string[] salvage = ["salvage", "--data-directory", PathOf("dev/node1"), "--json", "--to"];
        await FailAsync(2, "inside the data directory", [.. salvage, PathOf("dev/node1/saved")]);

        ProgramResult result = await RunAsync([.. salvage, PathOf("saved")]);

        Assert.True(result.ExitCode == 14, $"{result}");
        Assert.Contains("writes", Lines(result.Output).Select(line => (string?)JsonNode.Parse(line)!["loss"]));
        string[] run = result.Error.Split("settings: replication ")[1].Trim().Split(' ', 7);
        Assert.Contains("\"ready\"", await NextLineAsync(Start(run)), StringComparison.Ordinal);
        Assert.Equal("value", (await SucceedAsync(["get", "key", .. connection])).Trim());
    }
}
