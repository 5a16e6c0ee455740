using KvProcesses.Clients;
using KvProcesses.Processes;
using KvProcesses.Verification;
using KvProcesses.Workloads;

namespace Replication.SystemTests.Nodes;

/// <summary>Three real nodes under a constant load of stamped writes, in a directory of their own.</summary>
internal sealed class LoadedCluster : IAsyncDisposable
{
    public const int Keys = 100;
    private const int Clients = 4;
    private readonly WriteLedger _ledger = new(Keys);
    private CancellationTokenSource? _stop;
    private Task _clients = Task.CompletedTask;

    private LoadedCluster(NodeCluster nodes)
    {
        Nodes = nodes;
        Load = new StampedLoad(Client, _ledger, valueBytes: 500);
    }

    public NodeCluster Nodes { get; }

    public ClusterClient Client => Nodes.Client;

    public StampedLoad Load { get; }

    public long Acknowledged => _ledger.Acknowledged;

    public static Task<LoadedCluster> InitializeAsync(params string[] options) =>
        InitializeWithAsync(KvNodeProgram.Assembly, options);

    public static async Task<LoadedCluster> InitializeWithAsync(string assembly, string[] options, int nodes = 3) =>
        new(await NodeCluster.InitializeAsync(new() { Nodes = nodes, Options = options, Assembly = assembly }));

    public Task<int> LeaderAsync() => Nodes.LeaderAsync();

    public void StartLoad(int keys = Keys)
    {
        _stop = new CancellationTokenSource();
        _clients = Load.RunAsync(Clients, 0.2, r => r.Next(0, keys), seed: 1, _stop.Token);
    }

    public async Task StopLoadAsync()
    {
        if (_stop is { } stop)
        {
            await stop.CancelAsync();
            await _clients;
            stop.Dispose();
            _stop = null;
        }
    }

    /// <summary>Waits until so many more writes are acknowledged.</summary>
    public Task MoreWritesAsync(int count)
    {
        long target = Acknowledged + count;
        return UntilAsync($"{count} more writes are acknowledged", () => Acknowledged >= target);
    }

    public Task KillAsync(int node) => Nodes.KillAsync([node]);

    /// <summary>Gets the paths of some files below the data directory of any node; node 1 must have run.</summary>
    public string[] PathsOf(string files)
    {
        string id = Path.GetFileName(Directory.GetDirectories(
            Path.Combine(Nodes.DataDirectory(1), "groups"), $"{Replication.GroupId.FromName(ClusterClient.Group)}")[0]);
        return files switch
        {
            "log" => [.. Enumerable.Range(0, 10).Select(i => $"wal/log.{i}")],
            "log state" => ["wal/state", "wal/state.tmp"],
            "manifest" => [$"groups/{id}/manifest.tmp"],
            "state directory" => [$"groups/{id}"],

            // strace takes no patterns. Installing a snapshot starts generation 1.
            "tables" => [.. Enumerable.Range(0, 4000).Select(i => $"groups/{id}/{i % 2}-{i / 2:D8}.table")],
            SnapshotFiles.Sending or SnapshotFiles.Receiving => [$"snapshots/{id}/{files}"],
            _ => throw new ArgumentOutOfRangeException(nameof(files), files, "No such files."),
        };
    }

    /// <summary>Reads every key back; with all nodes running also compares the replicas.</summary>
    public async Task AssertNothingLostAsync(bool compareReplicas)
    {
        VerificationReport report = await new ReadBack(Client, _ledger, StampedLoad.KeyName).RunAsync(Clients);
        Assert.True(report.IsClean, string.Join(", ", report.Findings));
        Assert.True(report.Acknowledged > 0, "Nothing was acknowledged.");
        if (compareReplicas)
        {
            using CancellationTokenSource limit = new(Patience);
            IReadOnlyList<ReplicaContent> replicas =
                await ReplicaContent.ReadAllAsync(Client, Nodes.NodeIds, limit.Token);
            Assert.Single(replicas.Select(r => (r.Applied, r.Keys, r.Hash)).Distinct());
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopLoadAsync();
        await Nodes.DisposeAsync();
    }
}
