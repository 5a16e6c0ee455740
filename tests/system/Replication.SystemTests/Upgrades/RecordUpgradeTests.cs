using KvProcesses.Processes;
using Replication.Backup;
using Replication.Hosting;

namespace Replication.SystemTests.Upgrades;

/// <summary>Starts this build on clusters without a record, with different pasts. Release 0.5 leaves such a cluster
/// if it was founded with <c>HoldUpgrade</c>.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class RecordUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(output)
{
    private const string Added = "invoices";

    private string _stores = "kv";
    private bool _holds = true;

    [Fact]
    public async Task A_new_store_starts_on_the_nodes_that_replaced_the_founders()
    {
        await StartAllAsync(Released);
        Task<List<string>> inserts = StartLoad();
        foreach (int founder in (int[])[2, 3])
        {
            await ChangeAsync("kv", Adding(await Cluster.Nodes.StartNewAsync()));
            await ChangeAsync("kv", new() { Removed = [new(founder)] });
            await Cluster.Nodes.RetireAsync(founder);
        }

        await UpgradeAsync();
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
        // Without a record, a declared store starts on the founders, however the cluster has grown since.
        await UseOneFounderAsync();
        await StartAllAsync(Released);
        await ChangeAsync("kv", Adding(await Cluster.Nodes.StartNewAsync(), await Cluster.Nodes.StartNewAsync()));
        Task<List<string>> inserts = StartLoad();
        _stores = $"kv,{Added}";
        await StopAllAsync();
        await StartAllAsync(Released);
        await WriteAsync();

        await UpgradeAsync();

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
        await StartAllAsync(Released);
        await WriteAsync();
        await ChangeAsync(Added, new() { Removed = [new(3)] });
        Task<List<string>> inserts = StartLoad();

        await UpgradeAsync();

        await ExpectFindingAsync("pinned-group", $"'{Added}' is pinned to nodes 1, 2.");
        await AssertSurvivesAsync(3);
        await AssertNothingLostAsync(inserts, 3);
        await ExpectVotersAsync(1, 2);
    }

    [Fact]
    public async Task A_chain_of_backups_continues()
    {
        await StartAllAsync(Released);
        using ReplicationClient client = ConnectPatiently(1);
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        await BackUpAsync(Released, "full");
        await BackUpAsync(Released, "incremental");
        await store.PutAsync("between", "", TimeSpan.FromHours(1));

        await UpgradeAsync();

        await store.DeleteAsync("full");
        await BackUpAsync(Current, "upgraded");
        Assert.Equal(
            [false, true, true],
            (await BackupArchive.VerifyAsync(new DirectoryBackupStorage(Backups)))
                .Select(backup => backup.Groups.Single().IsIncremental));
        Uri address = new($"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        await using NodeProcess node = await StartRestoredAsync(address);
        using ReplicationClient restored = new(new() { Endpoints = { address }, CallTimeout = Wait.Patience });
        Assert.Equal(await ReadAsync(store), await ReadAsync(restored.KeyValueStore("kv")));

        async Task BackUpAsync(string build, string key)
        {
            await store.PutAsync(key, "", TimeSpan.FromHours(1));
            AssertSuccess(await RunAsync(build, ["backup", "create", "--to", Backups, "--incremental"]));
        }

        static ValueTask<string[]> ReadAsync(RemoteKeyValueStore from) => from.EnumerateAsync()
            .Select(item => $"{item.KeyAsString()} {item.ModRevision} {item.LeaseId}").ToArrayAsync();
    }

    // The first upgraded leader moves the store to a format that the release knows.
    [Fact]
    public async Task Nothing_is_lost_if_the_nodes_are_upgraded_one_at_a_time()
    {
        await StartAllAsync(Released);
        Task<List<string>> inserts = StartLoad();
        await StopAsync(3);
        _holds = false;
        await StartAsync(3, Current);
        _holds = true;
        await StopAsync(2);
        await CommitWithAsync(leader: 3, follower: 1);
        _holds = false;
        await StartAsync(2, Current);
        await RestartAsync(1, Current);

        await PassGateAsync();
        await AssertNothingLostAsync(inserts, 1);
    }

    protected override string[] OptionsOf(int node) => ["--stores", _stores, .. _holds ? Hold : []];

    private MembershipChange Adding(params int[] nodes) =>
        new() { Voters = [.. nodes.Select(id => new ClusterMember(new(id), Cluster.Nodes.Addresses[id]))] };

    private async Task ChangeAsync(string group, MembershipChange change)
    {
        using ReplicationClient client = ConnectPatiently(1);
        await client.ChangeMembershipAsync(group, change).WaitAsync(Wait.Patience);
    }

    private async Task StartAllAsync(string build) => await Task.WhenAll(Cluster.Nodes.NodeIds.Select(node => Cluster.Nodes
        .StartAsync(node, at => at with { Assembly = build, Options = [.. at.Options, .. OptionsOf(node)] })));

    private Task StopAllAsync() => Task.WhenAll(Cluster.Nodes.NodeIds.Select(StopAsync));

    private async Task UpgradeAsync()
    {
        Assert.Equal(0, (await ReportAsync(1)).Record.Version);
        await StopAllAsync();
        _holds = false;
        await StartAllAsync(Current);
        await PassGateAsync();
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
}
