using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.SystemTests.Upgrades;

/// <summary>Takes clusters of release 0.3 with different pasts through the gate to the cluster's record.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class RecordUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(output, "4b21e51e")
{
    private const string Added = "invoices";

    private string _stores = "kv";

    [Fact]
    public async Task A_held_gate_allows_the_way_back_and_an_open_one_does_not()
    {
        await Cluster.Nodes.StartAllAsync();
        Task<List<string>> inserts = StartLoad();
        await RestartAsync(1, Current);
        await RestartAsync(2, Current);
        await StopAsync(3);
        await StartAsync(3, Current, "--hold-upgrade", "true");
        await ExpectFindingAsync("upgrade-pending", "waits for node 3.");

        await RestartAsync(1, Released);
        await RestartAsync(3, Current);
        await RestartAsync(1, Current);

        await PassGateAsync();
        await StopAsync(2);
        NodeStartException error = await Assert.ThrowsAsync<NodeStartException>(() => StartAsync(2, Released));
        Assert.Matches("has format version", error.Message);
        await StartAsync(2, Current);
        await AssertNothingLostAsync(inserts, 2);
    }

    [Fact]
    public async Task A_new_store_starts_on_the_nodes_that_replaced_the_founders()
    {
        await Cluster.Nodes.StartAllAsync();
        Task<List<string>> inserts = StartLoad();
        foreach (int founder in (int[])[2, 3])
        {
            await ChangeAsync("kv", Adding(await Cluster.Nodes.StartNewAsync()));
            await ChangeAsync("kv", new() { Removed = [new(founder)] });
            await Cluster.Nodes.RetireAsync(founder);
        }

        await RestartAllAsync(Current);
        await PassGateAsync();
        _stores = $"kv,{Added}";
        await RestartAsync(5, Current);

        await ExpectVotersAsync(1, 4, 5);
        await WriteAsync();
        await AssertSurvivesAsync(1);
        await AssertNothingLostAsync(inserts, 4);
    }

    [Fact]
    public async Task A_store_with_one_copy_is_pinned_reported_and_cured()
    {
        // Release 0.3 starts a declared store on the founders, however the cluster has grown since.
        await UseOneFounderAsync();
        await Cluster.Nodes.StartAllAsync();
        await ChangeAsync("kv", Adding(await Cluster.Nodes.StartNewAsync(), await Cluster.Nodes.StartNewAsync()));
        Task<List<string>> inserts = StartLoad();
        _stores = $"kv,{Added}";
        await RestartAllAsync(Released);
        await WriteAsync();

        await RestartAllAsync(Current);

        string remedy = await ExpectFindingAsync("pinned-group", $"'{Added}' is pinned to node 1.");
        await ExpectVotersAsync(1);
        AssertSuccess(await RunAsync(Current, remedy.Split('\'')[1].Split(' ')[1..]));
        await ExpectVotersAsync(1, 2, 3);
        Assert.Null(await FindAsync("pinned-group"));
        await AssertSurvivesAsync(1);
        await AssertNothingLostAsync(inserts, 2);
    }

    [Fact]
    public async Task Members_that_an_operator_chose_stay()
    {
        _stores = $"kv,{Added}";
        await Task.WhenAll(Cluster.Nodes.NodeIds.Select(
            node => Cluster.Nodes.StartAsync(node, at => at with { Options = [.. at.Options, .. OptionsOf(node)] })));
        await WriteAsync();
        await ChangeAsync(Added, new() { Removed = [new(3)] });
        Task<List<string>> inserts = StartLoad();

        await RestartAllAsync(Current);

        await ExpectFindingAsync("pinned-group", $"'{Added}' is pinned to nodes 1, 2.");
        await AssertSurvivesAsync(3);
        await AssertNothingLostAsync(inserts, 3);
        await ExpectVotersAsync(1, 2);
    }

    [Fact]
    public async Task A_late_founder_of_the_release_stops_and_can_be_upgraded()
    {
        await Task.WhenAll(
            Enumerable.Range(1, 2).Select(id => Cluster.Nodes.StartAsync(id, at => at with { Assembly = Current })));
        await PassGateAsync();
        Task<List<string>> inserts = StartLoad();

        // It may stop before or after it reports its start.
        if (await Record.ExceptionAsync(() => Cluster.Nodes.StartAsync(3)) is not NodeStartException)
        {
            Assert.NotEqual(0, await Cluster.Nodes[3].WaitForExitAsync(Wait.Patience));
        }

        string log = await File.ReadAllTextAsync(Cluster.Nodes.LogFile(3));
        Output.WriteLine(log);
        Assert.Matches("Upgrade this node", log);
        await StartAsync(3, Current);
        await AssertNothingLostAsync(inserts, 3);
    }

    protected override string[] OptionsOf(int node) => ["--stores", _stores];

    private MembershipChange Adding(params int[] nodes) =>
        new() { Voters = [.. nodes.Select(id => new ClusterMember(new(id), Cluster.Nodes.Addresses[id]))] };

    private async Task ChangeAsync(string group, MembershipChange change)
    {
        using ReplicationClient client = ConnectPatiently(1);
        await client.ChangeMembershipAsync(group, change).WaitAsync(Wait.Patience);
    }

    private async Task RestartAllAsync(string build)
    {
        foreach (int node in Cluster.Nodes.NodeIds)
        {
            await RestartAsync(node, build);
        }
    }

    private async Task WriteAsync()
    {
        using ReplicationClient client = ConnectPatiently(1);
        await client.KeyValueStore(Added).PutAsync("invoice", "paid");
    }

    private async Task AssertSurvivesAsync(int node)
    {
        await Cluster.KillAsync(node);
        using ReplicationClient client = ConnectPatiently(Cluster.Nodes.NodeIds.First(id => id != node));
        Assert.Equal("paid", await client.KeyValueStore(Added).GetStringAsync("invoice"));
        await StartAsync(node, Current);
    }

    private Task ExpectVotersAsync(params int[] voters) => Wait.UntilAsync(
        $"the voters of {Added} are {string.Join(", ", voters)}",
        async () => (await ReportAsync(1)).Groups.Any(group => group.Status.Group == Added && !group.Members.Changing
            && group.Members.Members.All(member => member.Role == Grpc.Api.V1.Member.Types.Role.Voter)
            && group.Members.Members.Select(member => member.NodeId).SequenceEqual(voters)));

    // Returns the remedy.
    private async Task<string> ExpectFindingAsync(string kind, string evidence)
    {
        JsonNode? finding = null;
        await Wait.UntilAsync($"the doctor reports: {evidence}", async () =>
        {
            finding = await FindAsync(kind);
            return $"{finding?["evidence"]}".Contains(evidence, StringComparison.Ordinal);
        });
        return $"{finding!["remedy"]}";
    }

    private async Task<JsonNode?> FindAsync(string kind)
    {
        ProgramResult result = await RunAsync(Current, ["doctor", "--json", "--skip-data", "--sample", "1s"]);
        Output.WriteLine(result.Output);
        return JsonNode.Parse(result.Output)!["findings"]!.AsArray().FirstOrDefault(each => $"{each!["kind"]}" == kind);
    }
}
