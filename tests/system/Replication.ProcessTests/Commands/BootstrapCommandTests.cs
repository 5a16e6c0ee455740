using System.Diagnostics;
using System.Text.Json.Nodes;
using KvProcesses.Processes;

namespace Replication.ProcessTests.Commands;

public sealed class BootstrapCommandTests : ToolTestBase
{
    private readonly string[] _addresses = [.. FreePorts.Take(2).Select(port => $"127.0.0.1:{port}")];
    private string _cluster = $"{Guid.NewGuid()}";

    [Fact]
    public async Task Nodes_wait_for_one_bootstrap_and_an_emptied_node_stays_out()
    {
        Process first = Start(Run(1));
        Process second = Start(Run(2));
        Assert.Equal("waiting", await NextEventAsync(first));
        Assert.Equal("waiting", await NextEventAsync(second));

        Assert.True((bool)(await JsonAsync(Bootstrap()))["founded"]!);
        Assert.Equal("ready", await NextEventAsync(first));
        Assert.Equal("ready", await NextEventAsync(second));

        await StopAsync(second);
        second = Start(Run(2));
        Assert.Equal("ready", await NextEventAsync(second));
        Assert.False((bool)(await JsonAsync(Bootstrap()))["founded"]!);

        await StopAsync(second);
        Directory.Delete(PathOf("node2"), recursive: true);
        second = Start(Run(2));
        Assert.Equal("waiting", await NextEventAsync(second));
        await FailAsync(9, "these nodes have no data: 2", Bootstrap());
        await StopAsync(second);
        Assert.False(File.Exists(PathOf("node2/identity")));
    }

    [Fact]
    public async Task An_empty_node_is_added_and_after_the_loss_of_its_disk_replaced()
    {
        string[] connection = ["--endpoints", _addresses[0], "--timeout", "50s"];
        string[] unlisted = [.. Run(2)[..3], .. Run(2)[5..^2], "--listen", _addresses[1]];
        Start([.. Run(1)[..^1], $"1={_addresses[0]}"]);
        Process second = Start(unlisted);
        Assert.Equal("waiting", await NextEventAsync(second));
        await SucceedAsync(Bootstrap());

        Assert.Equal(2, (int)(await JsonAsync(["node", "add", $"{_addresses[1]},region=eu", .. connection]))["node"]!);

        await StopAsync(second);
        Directory.Delete(PathOf("node2"), recursive: true);
        second = Start(Run(2));
        Assert.Equal("waiting", await NextEventAsync(second));
        await FailAsync(2, "the cluster chooses the id", ["node", "replace", "2", $"3={_addresses[1]}", .. connection]);
        JsonNode replacement = await JsonAsync(["node", "replace", "2", _addresses[1], .. connection]);
        Assert.Equal((3, "eu"), ((int)replacement["node"]!, (string)replacement["region"]!));

        await StopAsync(second);
        Assert.Contains("\"ready\",\"node\":3,", await NextLineAsync(Start(Run(2))), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cluster_that_is_known_by_name_is_told_how_to_grow()
    {
        _cluster = "shop";
        string[] connection = ["--endpoints", _addresses[0]];
        Process first = Start([.. Run(1)[..^1], $"1={_addresses[0]}"]);
        Assert.Equal("waiting", await NextEventAsync(first));
        await FailAsync(9, "does not serve yet. Node 1 is empty", ["doctor", .. connection]);
        await FailAsync(9, "replication: No node could answer", ["node", "list", "--timeout", "5s", .. connection]);
        await SucceedAsync(Bootstrap());
        Process second = Start(Run(2));
        Assert.Equal("waiting", await NextEventAsync(second));

        await FailAsync(9, "'replication node add ADDRESS'", "bootstrap", "--endpoints", string.Join(',', _addresses));
        Assert.Contains(
            "a learner until you add a third", await SucceedAsync(["node", "add", _addresses[1], .. connection]),
            StringComparison.Ordinal);
        await FailAsync(2, "a UUID other than zero", "status", "--cluster-id", $"{Guid.NewGuid()}"[1..]);
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_replacement_without_a_majority_names_the_recovery_and_can_be_interrupted()
    {
        Process[] nodes = [Start(Run(1)), Start(Run(2))];
        await Task.WhenAll(nodes.Select(NextEventAsync));
        await SucceedAsync(Bootstrap());
        await SucceedAsync("store", "create", "s", "--endpoints", _addresses[0], "--timeout", "50s");
        await StopAsync(nodes[1]);

        Process replace = Start("node", "replace", "2", _addresses[1], "--endpoints", _addresses[0], "--timeout", "5s");
        string said = "";
        while (!(said.Contains("Warning:", StringComparison.Ordinal)
                && said.Contains($"node 2 at http://{_addresses[1]} is unavailable", StringComparison.Ordinal)))
        {
            said += await replace.StandardError.ReadLineAsync().WaitAsync(Wait.Patience)
                ?? throw new InvalidOperationException(said);
        }

        PosixSignals.Send(replace.Id, PosixSignals.Interrupt);

        Assert.Contains("'replication recover --lost-nodes 2'", said, StringComparison.Ordinal);
        Assert.Equal(130, await ExitCodeAsync(replace));
        Assert.Contains("Interrupted.", await replace.StandardError.ReadToEndAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Waiting_needs_valid_settings_and_a_member_list_that_includes_the_node()
    {
        await FailAsync(2, "--wait-for-bootstrap needs every member", Run(1)[..^2]);
        await FailAsync(2, "--member has no entry for node 3", Run(3));
        await FailAsync(2, "it must be at least", [.. Run(1), "--pending-bytes-max", "4MB"]);
        Assert.False(Directory.Exists(PathOf("node1")));
    }

    private static async Task<string> NextEventAsync(Process node) =>
        (string)JsonNode.Parse(await NextLineAsync(node))!["event"]!;

    private static async Task StopAsync(Process node)
    {
        PosixSignals.Send(node.Id, PosixSignals.Terminate);
        Assert.Equal(0, await ExitCodeAsync(node));
    }

    private string[] Bootstrap() => ["bootstrap", "--endpoints", _addresses[0], "--timeout", "50s"];

    private string[] Run(int node) =>
    [
        "run", "--wait-for-bootstrap", "true", "--node-id", $"{node}", "--cluster-id", _cluster,
        "--data-directory", PathOf($"node{node}"), "--member", $"1={_addresses[0]},2={_addresses[1]}",
    ];
}
