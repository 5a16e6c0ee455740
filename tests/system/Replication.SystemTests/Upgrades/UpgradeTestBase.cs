using System.Text;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Kv;
using Replication.Primitives;
using Replication.SystemTests.Nodes;

namespace Replication.SystemTests.Upgrades;

/// <summary>Three processes of a release, and the steps that move them between it and this build under load.</summary>
/// <remarks>The load takes all processors, so no other test runs beside it.</remarks>
[CollectionDefinition(nameof(UpgradeTestBase), DisableParallelization = true)]
public abstract class UpgradeTestBase(ITestOutputHelper output, string commit, params string[] nodeOptions)
    : IAsyncLifetime
{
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
        Released = await ReleasedNode.BuildAsync(commit);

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

    protected static void AssertSuccess(ProgramResult result) => Assert.True(result.ExitCode == 0, $"{result}");

    protected static Task<ProgramResult> RunToolAsync(string build, string[] arguments) => KvNodeProgram.RunAsync(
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
    protected async Task PassGateAsync()
    {
        foreach (int node in Cluster.Nodes.NodeIds.Where(Cluster.Nodes.IsRunning))
        {
            await Wait.UntilAsync(
                $"node {node} has the record", async () => (await ReportAsync(node)).Record is { Version: > 0 });
        }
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

    /// <summary>Upgrades a node with options that hold a gate, for which the conversion must be confirmed.</summary>
    protected async Task UpgradeWithHeldGateAsync(int node, params string[] hold)
    {
        await StopAsync(node);
        NodeStartException error = await Assert.ThrowsAsync<NodeStartException>(() => StartAsync(node, Current, hold));
        Assert.Matches("--convert-storage true", error.Message);
        await StartAsync(node, Released);
        await StopAsync(node);
        await StartAsync(node, Current, [.. hold, "--convert-storage", "true"]);
    }

    /// <summary>Replaces a node with an empty one of the release, which needs a snapshot. Returns its id.</summary>
    protected async Task<int> RollBackAsync(int node)
    {
        await Wait.UntilAsync("the logs are compacted", Cluster.Client.AreLogsCompactedAsync);
        await StopAsync(node);
        await Cluster.Nodes.RetireAsync(node);
        string endpoints = string.Join(',', Cluster.Nodes.Addresses.Values.Select(address => address.Authority));
        int added = await Cluster.Nodes.StartNewAsync();
        string[] replace =
        [
            "members", "--endpoints", endpoints, "--remove", $"{node}",
            "--add", $"{added}={Cluster.Nodes.Addresses[added].Authority}",
        ];

        // The full load would overrun this cluster's 1 MiB log during each snapshot transfer. The inserts continue.
        await Cluster.StopLoadAsync();

        // An election interrupts the command, which is idempotent.
        await Wait.UntilAsync($"node {added} replaces node {node}", async () =>
        {
            ProgramResult result = await KvNodeProgram.RunAsync(replace, 2 * Wait.Patience, Current);
            output.WriteLine($"{result}");
            return result.ExitCode == 0;
        });
        Cluster.StartLoad();
        await CatchUpAsync(added);
        return added;
    }

    protected async Task AssertReleaseCannotOpenAsync(int node)
    {
        await StopAsync(node);
        NodeStartException error = await Assert.ThrowsAsync<NodeStartException>(
            () => Cluster.Nodes.StartAsync(node, launch => launch with { Assembly = Released }));
        output.WriteLine(error.Message);
        Assert.Matches("identity has format version 2", error.Message);
        await StartAsync(node, Current);
    }

    protected async Task AssertReleaseCannotJoinAsync()
    {
        using ReplicationClient client = Connect(await Cluster.LeaderAsync());
        int node = await Cluster.Nodes.StartNewAsync();
        MembershipChange add = new() { Voters = [new(new(node), Cluster.Nodes.Addresses[node])] };
        using CancellationTokenSource limit = new(Wait.Patience);

        Task<Exception?> attempt = TryAddAsync(limit.Token);
        await Wait.UntilAsync("the leader refuses the node", () =>
            Cluster.Nodes.NodeIds.SelectMany(id => Cluster.Nodes[id].Log.Recent(200))
                .Any(line => line.Contains($"ignores node {node}")));
        limit.CancelAfter(TimeSpan.FromSeconds(2));

        Assert.NotNull(await attempt);
        output.WriteLine((await attempt)!.Message);
        int[] voters = [.. Cluster.Nodes.NodeIds.Except([node])];
        Assert.Equal(voters, (await Cluster.Client.MembersAsync(voters[0]))!.Voters);
        await StopAsync(node);
        await Cluster.Nodes.StartAsync(node, launch => launch with { Assembly = Current });
        await Wait.UntilAsync("the upgraded node joins", async () => await TryAddAsync(default) is null);

        Task<Exception?> TryAddAsync(CancellationToken token) =>
            Record.ExceptionAsync(() => client.ChangeMembershipAsync(ClusterClient.Group, add, token)).AsTask();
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
