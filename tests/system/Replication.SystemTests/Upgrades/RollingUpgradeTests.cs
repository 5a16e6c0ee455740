using System.Text;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Errors;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Kv;
using Replication.Primitives;
using Replication.SystemTests.Nodes;
using Xunit.Abstractions;

namespace Replication.SystemTests.Upgrades;

/// <summary>Upgrades three processes from the last release to this build while clients read and write.</summary>
[Collection(Tool.ReleaseBuilds)]
public sealed class RollingUpgradeTests(ITestOutputHelper output) : IAsyncLifetime, IDisposable
{
    private static readonly string Current = KvNodeProgram.Assembly;
    private static readonly RangeQuery Everything = new(KeyRange.All) { Limit = 200_000 };
    private readonly TemporaryDirectory _build = new("replication-release");
    private readonly CancellationTokenSource _stop = new();
    private string _released = null!;
    private LoadedCluster _cluster = null!;

    public async Task InitializeAsync()
    {
        _released = await ReleasedNode.BuildAsync(_build.Path);

        // A short log makes a stopped node need a snapshot soon.
        _cluster = await LoadedCluster.InitializeWithAsync(
            _released, ["--checkpoint-log-bytes", "64KiB", "--log-bytes-max", "1MiB"]);
    }

    public async Task DisposeAsync()
    {
        await _stop.CancelAsync();
        if (_cluster is not null)
        {
            await _cluster.DisposeAsync();
        }
    }

    public void Dispose()
    {
        _stop.Dispose();
        _build.Dispose();
    }

    [Fact]
    public async Task No_acknowledged_write_is_lost_with_an_old_leader_a_new_leader_or_a_rollback()
    {
        await _cluster.Nodes.StartAllAsync();
        await _cluster.LeaderAsync();
        await ReleasedServerChecks.AssertNoOptionIsIgnoredAsync(_cluster.Client.Store);
        int last = await _cluster.LeaderAsync();
        (int first, int second) = ((last % 3) + 1, ((last + 1) % 3) + 1);
        _cluster.StartLoad();
        Task<List<string>> inserts = InsertAsync();
        await _cluster.MoreWritesAsync(300);

        // Both running nodes are old, so an old leader sends the snapshot to the new build.
        await RestartAsync(first, Current, needsSnapshot: true);
        await AssertDoctorFindsMixedVersionsAsync(upgraded: first);

        // With one node down, every commit needs both versions.
        await StopAsync(second);
        await CommitWithAsync(leader: last, follower: first);
        await CommitWithAsync(leader: first, follower: last);
        await StartAsync(second, Current);

        // Rollback of one node: the release must open what this build wrote.
        await RestartAsync(first, _released);

        // Every node has now announced support once, but that of the rolled-back node must no longer count.
        await RestartAsync(last, Current);
        await AssertRevisionsWaitForAsync(first, asked: second);
        await using LoadedCluster standby = await LoadedCluster.InitializeWithAsync(Current, []);
        await standby.Nodes.StartAllAsync();
        Assert.Matches($"nodes?:? {first}", (await Assert.ThrowsAnyAsync<Exception>(() => LinkAsync(standby))).Message);
        await AssertCatalogWaitsForAsync(first, asked: second);

        // One node that disables revisions keeps rollback possible.
        await StopAsync(last);
        await StartAsync(last, Current, "--enable-revisions", "false");
        await RestartAsync(first, Current);
        await AssertRevisionsWaitForAsync(last, asked: second);

        // Both running nodes are new, so a new leader sends the snapshot to the old build.
        await RestartAsync(last, _released, needsSnapshot: true);
        await RestartAsync(last, Current);
        await LoadedCluster.EventuallyAsync("revisions are on", async () =>
            (await _cluster.Client.Store.GetAsync(new byte[1])).Revision > 0);
        KeyValuePage start = await _cluster.Client.Store.ReadRangeAsync(Everything);
        await _cluster.MoreWritesAsync(200);
        await AssertReleaseCannotOpenAsync(first);

        await _stop.CancelAsync();
        List<string> inserted = await inserts;
        await _cluster.StopLoadAsync();
        await _cluster.AssertNothingLostAsync(compareReplicas: true);
        Assert.Equal(0, _cluster.Load.Counters.StaleReads);
        Assert.NotEmpty(inserted);
        Assert.Empty(inserted.Except(await _cluster.Client.ScanReplicaAsync(last)
            .Where(item => item.Key.Span.SequenceEqual(item.Value.Span))
            .Select(item => Encoding.ASCII.GetString(item.Key.Span)).ToListAsync()));
        output.WriteLine($"{_cluster.Acknowledged} overwrites and {inserted.Count} inserts were acknowledged.");
        await Assert.AllAsync(_cluster.Nodes.NodeIds, node => AssertHistoryAsync(node, start));
        await AssertReleaseCannotJoinAsync();
        await AssertCatalogWorksAsync(first);

        await LinkAsync(standby);
        await LoadedCluster.EventuallyAsync("the standby has the released data", async () =>
            await Record.ExceptionAsync(async () => Assert.Equal(inserted[0], await standby.Client.Store.GetStringAsync(
                inserted[0], ReadConsistency.ConsistentPrefix))) is null);
    }

    private async Task LinkAsync(LoadedCluster standby)
    {
        // An old leader does not know the link service at all.
        while (await _cluster.LeaderAsync() is var leader && _cluster.Nodes[leader].Launch.Assembly == _released)
        {
            await RestartAsync(leader, _released);
        }

        Uri source = _cluster.Nodes.Addresses[await _cluster.LeaderAsync()];
        Uri target = standby.Nodes.Addresses[await standby.LeaderAsync()];
        using ReplicationClient client = new(new() { Endpoints = { target } });
        await client.Links(ClusterClient.Group).CreateAsync(new("dr", new([source])));
    }

    private async Task AssertDoctorFindsMixedVersionsAsync(int upgraded)
    {
        int[] old = [.. _cluster.Nodes.NodeIds.Where(id => id != upgraded)];
        ProgramResult result = await KvNodeProgram.RunAsync(
            ["doctor", "--sample", "1s", "--timeout", "60s", "--endpoints", _cluster.Nodes.Addresses[old[0]].Authority],
            LoadedCluster.Patience, Path.Combine(AppContext.BaseDirectory, "Replication.Cli.dll"));

        Assert.True(result.ExitCode == 16, $"{result}");
        Assert.Matches(
            $@"mixed-versions\s+Evidence: The nodes run 0\.1 .* on nodes {old[0]}, {old[1]}; .* on node {upgraded}\.",
            result.Output);
    }

    private async Task AssertRevisionsWaitForAsync(int node, int asked)
    {
        using ReplicationClient client = Connect(asked);
        await LoadedCluster.EventuallyAsync($"the error names node {node}", async () =>
        {
            KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(
                () => client.KeyValueStore(ClusterClient.Group).ReadChangesAsync(new(KeyRange.All)).AsTask());
            Assert.Equal(StoreError.RevisionsUnavailable, error.Error);
            return error.Message.Contains($"node {node}");
        });
    }

    // The later rollback of another node shows that the refusal left its directory usable.
    private async Task AssertCatalogWaitsForAsync(int node, int asked)
    {
        using ReplicationClient client =
            new(new() { Endpoints = { _cluster.Nodes.Addresses[asked] }, DiscoverMembers = false });
        CatalogException error = await Assert.ThrowsAsync<CatalogException>(() => client.CreateStoreAsync("new"));
        Assert.Equal(CatalogError.MembersNotReady, error.Error);
        Assert.Contains($"Waiting for node {node}.", error.Message, StringComparison.Ordinal);
    }

    private async Task AssertCatalogWorksAsync(int node)
    {
        using (ReplicationClient client =
            new(new() { Endpoints = { _cluster.Nodes.Addresses[node] }, DiscoverMembers = false }))
        {
            await client.CreateStoreAsync("new");
            await client.KeyValueStore("new").PutAsync("k", "v");
        }

        await StopAsync(node);
        NodeStartException error = await Assert.ThrowsAsync<NodeStartException>(
            () => _cluster.Nodes.StartAsync(node, launch => launch with { Assembly = _released }));
        output.WriteLine(error.Message);
        Assert.Matches("catalog/[0-9a-f]+ has format version 2", error.Message);
        await _cluster.Nodes.StartAsync(node, launch => launch with { Assembly = Current });
    }

    private async Task AssertHistoryAsync(int node, KeyValuePage start)
    {
        // A client turns to another node if this one is slow.
        await LoadedCluster.EventuallyAsync($"node {node} serves the past read", async () =>
        {
            using ReplicationClient client = Connect(node);
            KeyValuePage past = await client.KeyValueStore(ClusterClient.Group)
                .ReadRangeAsync(Everything, ReadConsistency.Snapshot(start.Revision));
            Assert.Equal(start.Items.Select(Describe), past.Items.Select(Describe));
            return past.Node.Value == node;
        });

        static (long, long, string) Describe(KeyValueItem item) =>
            (item.CreateRevision, item.ModRevision, Convert.ToHexString(item.Value.Span));
    }

    private async Task AssertReleaseCannotOpenAsync(int node)
    {
        await StopAsync(node);
        NodeStartException error = await Assert.ThrowsAsync<NodeStartException>(
            () => _cluster.Nodes.StartAsync(node, launch => launch with { Assembly = _released }));
        output.WriteLine(error.Message);
        Assert.Matches("(format|version) 2", error.Message);
        await StartAsync(node, Current);
    }

    private async Task AssertReleaseCannotJoinAsync()
    {
        using ReplicationClient client = Connect(await _cluster.LeaderAsync());
        int node = await _cluster.Nodes.StartNewAsync();
        MembershipChange add = new() { Voters = [new(new(node), _cluster.Nodes.Addresses[node])] };
        using CancellationTokenSource limit = new(LoadedCluster.Patience);

        Task<Exception?> attempt = TryAddAsync(limit.Token);
        await LoadedCluster.EventuallyAsync("the leader refuses the node", () => Task.FromResult(
            _cluster.Nodes.NodeIds.SelectMany(id => _cluster.Nodes[id].Log.Recent(200))
                .Any(line => line.Contains($"ignores node {node}"))));
        limit.CancelAfter(TimeSpan.FromSeconds(2));

        Assert.NotNull(await attempt);
        output.WriteLine((await attempt)!.Message);
        Assert.Equal([1, 2, 3], (await _cluster.Client.MembersAsync(1))!.Voters);
        await StopAsync(node);
        await _cluster.Nodes.StartAsync(node, launch => launch with { Assembly = Current });
        await LoadedCluster.EventuallyAsync("the upgraded node joins", async () => await TryAddAsync(default) is null);

        Task<Exception?> TryAddAsync(CancellationToken token) =>
            Record.ExceptionAsync(() => client.ChangeMembershipAsync(ClusterClient.Group, add, token));
    }

    private ReplicationClient Connect(int node) => new(new() { Endpoints = { _cluster.Nodes.Addresses[node] } });

    // The cluster's load overwrites its keys, which could hide an early loss. These keys are written once.
    private async Task<List<string>> InsertAsync()
    {
        List<string> acknowledged = [];
        for (int i = 0; i < 100_000 && !_stop.IsCancellationRequested; i++)
        {
            byte[] key = Encoding.ASCII.GetBytes($"insert-{i}");
            KeyValueWriteResult result = await _cluster.Client.Store.PutAsync(key, key);
            if (result.Outcome == WriteOutcome.Committed)
            {
                acknowledged.Add($"insert-{i}");
            }

            await Task.Delay(2);
        }

        return acknowledged;
    }

    // KvNode has no command to move leadership, but a leader hands it over when it stops.
    private async Task CommitWithAsync(int leader, int follower)
    {
        for (int attempt = 0; attempt < 20; attempt++)
        {
            await _cluster.LeaderAsync();
            NodeView? before = await _cluster.Client.ViewAsync(leader);
            if (before is not { IsLeader: true })
            {
                await RestartAsync(follower, _cluster.Nodes[follower].Launch.Assembly);
                continue;
            }

            await _cluster.MoreWritesAsync(200);
            if ((await _cluster.Client.ViewAsync(leader))?.Term == before.Term)
            {
                return;
            }
        }

        Assert.Fail($"Node {leader} never stayed the leader of node {follower} for 200 writes.");
    }

    private async Task RestartAsync(int node, string assembly, bool needsSnapshot = false)
    {
        await StopAsync(node);
        if (needsSnapshot)
        {
            long missed = await CommitNewEntriesAsync();
            foreach (int other in _cluster.Nodes.NodeIds.Where(id => id != node))
            {
                await LoadedCluster.EventuallyAsync($"node {other} compacts entry {missed}", async () =>
                    (await _cluster.Client.ViewAsync(other))?.CompactedIndex > missed);
            }
        }

        await StartAsync(node, assembly);
    }

    private async Task StopAsync(int node)
    {
        Assert.True(_cluster.Nodes.IsRunning(node), string.Join('\n', _cluster.Nodes[node].Log.Recent(20)));
        _cluster.Nodes[node].Terminate();
        Assert.Equal(0, await _cluster.Nodes[node].WaitForExitAsync(LoadedCluster.Patience));
    }

    private async Task StartAsync(int node, string assembly, params string[] options)
    {
        await _cluster.Nodes.StartAsync(
            node, launch => launch with { Assembly = assembly, Options = [.. launch.Options, .. options] });
        long committed = await CommitNewEntriesAsync();
        await LoadedCluster.EventuallyAsync($"node {node} applies entry {committed}", async () =>
            (await _cluster.Client.ViewAsync(node))?.AppliedIndex >= committed);
    }

    private async Task<long> CommitNewEntriesAsync()
    {
        await _cluster.MoreWritesAsync(200);
        NodeView?[] views = await Task.WhenAll(_cluster.Nodes.NodeIds.Select(_cluster.Client.ViewAsync));
        return views.OfType<NodeView>().Max(view => view.CommitIndex);
    }
}
