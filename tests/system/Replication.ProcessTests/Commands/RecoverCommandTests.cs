using System.Text.Json.Nodes;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.ProcessTests.Commands;

public sealed class RecoverCommandTests : ToolTestBase
{
    [Fact]
    public async Task A_stopped_node_names_its_writes_and_starts_only_after_the_override()
    {
        string cluster = $"{Guid.NewGuid()}";
        string[] directory = ["--data-directory", PathOf("data")];
        string[] node = ["--node-id", "2", "--cluster-id", cluster, .. directory];
        await SucceedAsync(["init", .. node, "--member", $"2=127.0.0.1:{FreePorts.Take(1)[0]}"]);
        new DeclaredLoss(new(1, new(1), [new(1)], ["orders"]), []).Write(new PhysicalFileSystem(PathOf("data")), 1);

        await FailAsync(3, "declared lost by recovery 1", ["run", .. node]);
        JsonNode inspected = JsonNode.Parse(Lines(await SucceedAsync(["inspect", .. directory]))[0])!;
        await FailAsync(2, $"add --accept-two-clusters {cluster}", ["override-stop", .. directory]);
        await FailAsync(
            2, "this is not cluster", ["override-stop", .. directory, "--accept-two-clusters", $"{Guid.NewGuid()}"]);
        await SucceedAsync(["override-stop", .. directory, "--accept-two-clusters", cluster]);

        Assert.Equal("orders", (string?)inspected["writesBeyondCut"]![0]);
        Assert.Contains("\"ready\"", await NextLineAsync(Start(["run", .. node])), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Leave out the nodes", "--cancel", "--lost-nodes", "2")]
    [InlineData("--allow-other-cluster needs --fill", "--allow-other-cluster")]
    public Task Options_that_do_not_fit_together_are_refused(string message, params string[] options) =>
        FailAsync(2, message, ["recover", .. options]);
}
