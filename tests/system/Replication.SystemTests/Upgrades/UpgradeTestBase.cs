using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.SystemTests.Nodes;

namespace Replication.SystemTests.Upgrades;

/// <summary>Three processes of the previous release, and the steps that move them to this build and back.</summary>
/// <remarks>The load takes all processors, so no other test runs beside it.</remarks>
[CollectionDefinition(nameof(UpgradeTestBase), DisableParallelization = true)]
public abstract class UpgradeTestBase(ITestOutputHelper output, params string[] nodeOptions) : IAsyncLifetime
{
    protected static readonly string[] Hold = ["--hold-upgrade", "true"];

    private readonly TemporaryDirectory _folder = new("replication-upgrade");
    private readonly CancellationTokenSource _stop = new();

    protected static string Current => KvNodeProgram.Assembly;

    protected ITestOutputHelper Output => output;

    protected string Folder => _folder.Path;

    protected string Backups => Path.Combine(Folder, "backups");

    protected string Released { get; private set; } = null!;

    private protected LoadedCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Released = await ReleasedNode.BuildAsync(ReleasedNode.Previous);

        // A short log makes a stopped node need a snapshot soon.
        Cluster = await LoadedCluster.InitializeWithAsync(
            Released, ["--checkpoint-log-bytes", "64KiB", "--log-bytes-max", "1MiB", .. nodeOptions]);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        if (Cluster is not null)
        {
            await Cluster.DisposeAsync();
        }

        _stop.Dispose();
        _folder.Dispose();
    }

    internal static void AssertSuccess(ProgramResult result) => Assert.True(result.ExitCode == 0, $"{result}");

    internal static Task<ProgramResult> RunToolAsync(string build, string[] arguments) => KvNodeProgram.RunAsync(
        arguments, Wait.Patience, Path.Combine(Path.GetDirectoryName(build)!, "Replication.Cli.dll"));

    protected Task<ProgramResult> RunAsync(string build, string[] arguments) =>
        RunToolAsync(build, [.. arguments, "--timeout", "50s", "--endpoints", Cluster.Nodes.Addresses[1].Authority]);

    /// <summary>Returns the options that <see cref="StartAsync"/> adds for one node.</summary>
    protected virtual string[] OptionsOf(int node) => [];

    /// <summary>Replaces the cluster, which has not run yet, with one of a single node.</summary>
    protected async Task UseOneFounderAsync()
    {
        await Cluster.DisposeAsync();
        Cluster = await LoadedCluster.InitializeWithAsync(Released, nodeOptions, nodes: 1);
    }

    private protected async Task<Grpc.Api.V1.NodeReport> ReportAsync(int node)
    {
        using ReplicationClient client =
            new(new() { Endpoints = { Cluster.Nodes.Addresses[node] }, ConnectTimeout = Wait.Patience });
        return (await client.CreateSurvey().RunAsync(Wait.Patience, default)).Find(node)?.Report ?? new();
    }

    /// <summary>Waits until every running node has the cluster's record.</summary>
    protected async Task WaitForRecordAsync()
    {
        foreach (int node in Cluster.Nodes.NodeIds.Where(Cluster.Nodes.IsRunning))
        {
            await Wait.UntilAsync(
                $"node {node} has the record", async () => (await ReportAsync(node)).Record is { Version: > 0 });
        }
    }

    /// <summary>Waits until every running node has agreed to the formats of this build.</summary>
    protected async Task PassGateAsync()
    {
        foreach (int node in Cluster.Nodes.NodeIds.Where(Cluster.Nodes.IsRunning))
        {
            await Wait.UntilAsync($"node {node} has passed the gate", () => HasPassedGate(Cluster.Nodes, node));
        }

        await WaitForRecordAsync();
    }

    internal static bool HasPassedGate(NodeCluster cluster, int node) => File.ReadAllText(cluster.LogFile(node))
        .Contains("agreed to the formats of release 0.6", StringComparison.Ordinal);

    /// <summary>Waits until the doctor reports a finding, and returns its remedy.</summary>
    protected async Task<string> ExpectFindingAsync(string kind, string evidence)
    {
        JsonNode? finding = await Wait.ForAsync(
            () => FindAsync(kind), found => Regex.IsMatch($"{found?["evidence"]}", evidence));
        return $"{finding!["remedy"]}";
    }

    protected async Task<JsonNode?> FindAsync(string kind)
    {
        ProgramResult result = await RunAsync(Current, ["doctor", "--json", "--skip-data", "--sample", "1s"]);
        output.WriteLine(result.Output);
        return JsonNode.Parse(result.Output)!["findings"]!.AsArray().FirstOrDefault(each => $"{each!["kind"]}" == kind);
    }

    /// <summary>Stops the load, compares the replicas, and returns the inserted keys.</summary>
    protected async Task<List<string>> AssertNothingLostAsync(Task<List<string>> inserts, int node)
    {
        await _stop.CancelAsync();
        List<string> inserted = await inserts;
        await Cluster.StopLoadAsync();
        await Cluster.AssertNothingLostAsync(compareReplicas: true);
        Assert.Equal(0, Cluster.Load.Counters.StaleReads);
        Assert.NotEmpty(inserted);
        Assert.Empty(inserted.Except(await Cluster.Client.ScanReplicaAsync(node)
            .Where(item => item.Key.Span.SequenceEqual(item.Value.Span))
            .Select(item => Encoding.ASCII.GetString(item.Key.Span)).ToListAsync()));
        output.WriteLine($"{Cluster.Acknowledged} overwrites and {inserted.Count} inserts were acknowledged.");
        return inserted;
    }

    /// <summary>Restores the newest backup to a new node of this build, and starts it.</summary>
    protected async Task<NodeProcess> StartRestoredAsync(Uri address, params string[] options)
    {
        NodeLaunch launch = new()
        {
            NodeId = 1,
            ClusterId = Guid.NewGuid(),
            DataDirectory = Path.Combine(Folder, "restored"),
            LogFile = Path.Combine(Folder, "restored.log"),
            Options = options,
        };
        AssertSuccess(await RunToolAsync(Current,
        [
            "backup", "restore", Backups, "--node-id", "1", "--cluster-id", $"{launch.ClusterId}",
            "--data-directory", launch.DataDirectory, "--member", $"1={address.Authority}", .. options,
        ]));
        return await NodeProcess.StartAsync(launch);
    }

    protected ReplicationClient Connect(int node) => new(new() { Endpoints = { Cluster.Nodes.Addresses[node] } });

    protected ReplicationClient ConnectPatiently(int node) =>
        new(new() { Endpoints = { Cluster.Nodes.Addresses[node] }, CallTimeout = Wait.Patience });

    protected Task<List<string>> StartLoad()
    {
        Cluster.StartLoad();
        return InsertAsync();
    }

    // The cluster's load overwrites its keys, which could hide an early loss. These keys are written once.
    protected async Task<List<string>> InsertAsync()
    {
        List<string> acknowledged = [];
        for (int i = 0; i < 100_000 && !_stop.IsCancellationRequested; i++)
        {
            byte[] key = Encoding.ASCII.GetBytes($"insert-{i}");
            KeyValueWriteResult result = await Cluster.Client.Store.TryPutAsync(key, key);
            if (result.Outcome == WriteOutcome.Committed)
            {
                acknowledged.Add($"insert-{i}");
            }

            await Task.Delay(2);
        }

        return acknowledged;
    }

    // KvNode has no command to move leadership, but a leader hands it over when it stops.
    protected async Task CommitWithAsync(int leader, int follower)
    {
        for (int attempt = 0; attempt < 20; attempt++)
        {
            await Cluster.LeaderAsync();
            NodeView? before = await Cluster.Client.ViewAsync(leader);
            if (before is not { IsLeader: true })
            {
                await RestartAsync(follower, Cluster.Nodes[follower].Launch.Assembly);
                continue;
            }

            await Cluster.MoreWritesAsync(200);
            if ((await Cluster.Client.ViewAsync(leader))?.Term == before.Term)
            {
                return;
            }
        }

        Assert.Fail($"Node {leader} never stayed the leader of node {follower} for 200 writes.");
    }

    protected async Task RestartAsync(int node, string assembly, bool needsSnapshot = false)
    {
        await StopAsync(node);
        if (needsSnapshot)
        {
            long missed = await CommitNewEntriesAsync();
            foreach (int other in Cluster.Nodes.NodeIds.Where(id => id != node))
            {
                await Wait.UntilAsync($"node {other} compacts entry {missed}", async () =>
                    (await Cluster.Client.ViewAsync(other))?.CompactedIndex > missed);
            }
        }

        await StartAsync(node, assembly);
    }

    protected async Task StopAsync(int node)
    {
        Assert.True(Cluster.Nodes.IsRunning(node), string.Join('\n', Cluster.Nodes[node].Log.Recent(20)));
        Cluster.Nodes[node].Terminate();
        Assert.Equal(0, await Cluster.Nodes[node].WaitForExitAsync(Wait.Patience));
    }

    protected async Task StartAsync(int node, string assembly, params string[] options)
    {
        options = [.. OptionsOf(node), .. options];
        await Cluster.Nodes.StartAsync(
            node, launch => launch with { Assembly = assembly, Options = [.. launch.Options, .. options] });
        await CatchUpAsync(node);
    }

    private async Task CatchUpAsync(int node)
    {
        long committed = await CommitNewEntriesAsync();
        await Wait.UntilAsync($"node {node} applies entry {committed}", async () =>
            (await Cluster.Client.ViewAsync(node))?.AppliedIndex >= committed);
    }

    private async Task<long> CommitNewEntriesAsync()
    {
        await Cluster.MoreWritesAsync(200);
        NodeView?[] views = await Task.WhenAll(Cluster.Nodes.NodeIds.Select(Cluster.Client.ViewAsync));
        return views.OfType<NodeView>().Max(view => view.CommitIndex);
    }
}
