using KvProcesses.Clients;
using KvProcesses.Processes;

namespace Replication.SystemTests.Nodes;

/// <summary>A flush of a real node fails while a new node replaces another: the node stops and says why, the change
/// ends in one of its two ways and can be made, and nothing acknowledged is lost.</summary>
[Trait("Size", "Full")]
public sealed class ChangeFaultTests : IAsyncLifetime
{
    private const int StorageFailed = 7;
    private readonly List<Tracer> _tracers = [];
    private LoadedCluster _cluster = null!;

    private NodeCluster Nodes => _cluster.Nodes;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await DetachAsync();
        _tracers.ForEach(tracer => tracer.Dispose());
        await _cluster.DisposeAsync();
    }

    [Theory]
    [InlineData("EIO", SnapshotFiles.Receiving, SnapshotFiles.Receiving)]
    [InlineData("ENOSPC", SnapshotFiles.Receiving, SnapshotFiles.Receiving)]
    [InlineData("EIO", "manifest", SnapshotFiles.Received)]
    public async Task A_new_node_that_can_not_flush_a_snapshot_or_its_installation_stops(
        string error, string files, string left)
    {
        MemberChange change = await BeginWithSnapshotAsync();

        Stop stop = await FailAsync(change, [change.Added!.Value], error, files);

        Assert.True(Nodes.HasSnapshotFile(stop.Node, left), $"There is no file '{left}': {stop.Words}");
        Assert.DoesNotContain("the state is that of a snapshot now", stop.Words, StringComparison.Ordinal);
        await AssertRecoveryAsync(change);
    }

    [Theory]
    [InlineData("EIO", true)]
    [InlineData("ENOSPC", false)]
    public async Task A_leader_or_a_new_node_that_can_not_flush_the_joint_configuration_stops(string error, bool leads)
    {
        // No checkpoint, no election and no client: the next flush is that of the change.
        await StartAsync("--election-timeout-min", "2s", "--election-timeout-max", "3s");
        MemberChange change = await ReplacementAsync();
        await change.TeachAsync(Wait.Patience);
        await _cluster.StopLoadAsync();
        await _cluster.AssertNothingLostAsync(compareReplicas: true);
        int victim = leads ? await _cluster.LeaderAsync() : change.Added!.Value;

        Stop stop = await FailAsync(change, [victim], error, "log");

        Assert.Contains($" to ({string.Join(' ', change.After)}) since entry", stop.Words, StringComparison.Ordinal);
        _cluster.StartLoad();
        await AssertRecoveryAsync(change);
    }

    private async Task StartAsync(params string[] options)
    {
        _cluster = await LoadedCluster.InitializeAsync(options);
        await Nodes.StartAllAsync();
        await _cluster.LeaderAsync();
        _cluster.StartLoad();
        await _cluster.MoreWritesAsync(20);
    }

    private async Task<MemberChange> BeginWithSnapshotAsync()
    {
        await StartAsync("--checkpoint-log-bytes", "64KiB", "--log-bytes-max", "64MiB");
        await Wait.UntilAsync("all logs are compacted", _cluster.Client.AreLogsCompactedAsync);

        // The other keys reach the new node by the snapshot alone.
        await _cluster.StopLoadAsync();
        _cluster.StartLoad(LoadedCluster.Keys / 2);
        return await ReplacementAsync();
    }

    private async Task<MemberChange> ReplacementAsync() =>
        new(Nodes, _cluster.Client, await Nodes.StartNewAsync(), removed: 3);

    /// <summary>Lets each flush of some files fail, asks for the change, and gives it up when a node has
    /// stopped.</summary>
    private async Task<Stop> FailAsync(MemberChange change, IReadOnlyList<int> nodes, string error, string files)
    {
        string[] paths = _cluster.PathsOf(files);
        Dictionary<int, int> said = nodes.ToDictionary(node => node, node => WordsOf(node).Length);
        _tracers.AddRange(nodes.Select(node => Tracer.Attach(
            node, Nodes[node].ProcessId, Nodes.LogFile(node), Tracer.Flushes, $"error={error}",
            paths.Select(path => Path.Combine(Nodes.DataDirectory(node), path)))));
        await Wait.UntilAsync(
            "strace is attached", () => _tracers.All(t => t.IsAttached));
        Assert.All(_tracers, tracer => Assert.Equal(0, tracer.Hits));

        using CancellationTokenSource giveUp = new(Wait.Patience);
        Task asking = change.AskAsync(giveUp.Token);
        await Wait.UntilAsync("a node stops", () => !nodes.All(Nodes.IsRunning));
        await giveUp.CancelAsync();
        await asking;
        Tracer struck = _tracers.First(tracer => !Nodes.IsRunning(tracer.Node));
        await DetachAsync();

        int code = await Nodes[struck.Node].WaitForExitAsync(Wait.Patience);
        string[] words = WordsOf(struck.Node)[said[struck.Node]..];
        Stop stop = new(struck.Node, string.Join('\n', words));
        Assert.True(struck.Hits > 0, $"The fault was never injected: the run proves nothing. {stop.Words}");
        Assert.True(code == StorageFailed, $"Exit code {code}, not {StorageFailed}: {stop.Words}");
        Assert.Contains(words, l => l.StartsWith("replication: ", StringComparison.Ordinal)
            && paths.Any(path => l.Contains(Path.GetFileName(path), StringComparison.Ordinal)));
        return stop;
    }

    private async Task AssertRecoveryAsync(MemberChange change)
    {
        // The next leader may have met the fault too, and be on its way down.
        foreach (Tracer tracer in _tracers.Where(tracer => tracer.Hits > 0))
        {
            await Nodes[tracer.Node].WaitForExitAsync(Wait.Patience);
        }

        await Nodes.StartAllAsync();
        Assert.Null((await change.FinishAsync(Wait.Patience)).Objection);
        await _cluster.MoreWritesAsync(20);
        await _cluster.StopLoadAsync();
        await _cluster.AssertNothingLostAsync(compareReplicas: true);
    }

    private string[] WordsOf(int node) => File.ReadAllLines(Nodes.LogFile(node));

    private Task DetachAsync() => Task.WhenAll(_tracers.Select(tracer => tracer.DetachAsync()));

    private sealed record Stop(int Node, string Words);
}
