using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Commands;

public sealed class ScalingCommandTests : ToolTestBase
{
    [Fact]
    public async Task A_node_is_added_filled_drained_after_its_death_and_removed()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        await using NodeProcess added = await NewNode.StartAsync(cluster, 4, PathOf(""));
        await cluster.PutAsync("a", "1");
        Connection = ["--endpoints", cluster.Addresses[1].Authority];
        await UntilAsync("ready", "store", "create", "orders", "--partitions", "2");

        await FailAsync(2, "cannot be combined", "rebalance", "--dry-run", "--cancel");
        await UntilAsync("\"role\":\"learner\"", "node", "add", $"4={added.Address.Authority}", "--json");
        await UntilAsync("\"to\":4", "rebalance", "--dry-run", "--json");
        await Wait.UntilAsync("node 4 holds a replica", async () =>
            (await RunAsync("rebalance")).ExitCode == 0
            && (int?)(await JsonAsync("rebalance", "--status"))["nodes"]![3]!["replicas"] == 1);
        await UntilAsync("Node 4 leads 'orders#", "transfer-leader", "4", "--store", "orders");
        Assert.DoesNotContain('#', await UntilAsync(" of 1 ", "status", "--store", "orders"));
        Assert.Single(Lines(await UntilAsync("kv", "members", "--learner", $"4={added.Address.Authority}")));

        added.Kill();
        await FailAsync(9, "replication node drain 4", "node", "remove", "4", "--timeout", "1min");
        await UntilAsync("node drain 4", "node", "add", $"1={Connection[1]}");
        await UntilAsync("Node 4 is drained.", "node", "drain", "4");
        await UntilAsync("Node 4 is", "node", "remove", "4");
        await UntilAsync("nothing was removed. Its nodes are 1, 2, 3.", "node", "remove", "44");

        string[] nodes = Lines(await SucceedAsync("node", "list", "--json", "--timeout", "1min"));
        Assert.Equal([2, 2, 2], nodes.Select(line => (int)JsonNode.Parse(line)!["replicas"]!));

        await FailAsync(2, "1 to 9 or 'all'", "store", "update", "kv", "--replicas", "0");
        await UntilAsync("'kv' is on every node.", "store", "update", "kv", "--replicas", "all");
        await UntilAsync("'kv' has 2 replicas.", "store", "update", "kv", "--replicas", "2");
        await UntilAsync("1", "get", "a");
    }

    [Fact]
    public async Task Members_changes_the_catalog_if_all_stores_are_placed()
    {
        // The tool's own nodes always have an unplaced store.
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(1, TestCluster.DefineNothing);
        Connection = ["--endpoints", cluster.AddressOf(1).Authority];
        await UntilAsync("ready", "store", "create", "orders", "--partitions", "1");

        await UntilAsync("(catalog)", "members", "--add", $"1={Connection[1]},region=eu");

        await UntilAsync("\"region\":\"eu\"", "members", "--groups", "orders");
    }

    // The commands are idempotent, and may meet an election or a node that lags.
    private async Task<string> UntilAsync(string words, params string[] arguments)
    {
        string output = "";
        await Wait.UntilAsync($"'{string.Join(' ', arguments)}' prints {words}", async () =>
        {
            ProgramResult result = await RunAsync(arguments);
            Assert.True(result.ExitCode is 0 or 2 or 9, $"{result}");
            output = result.Output;
            return result.ExitCode == 0 && output.Contains(words, StringComparison.Ordinal);
        });
        return output;
    }
}
