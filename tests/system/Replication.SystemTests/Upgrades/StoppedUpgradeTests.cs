using KvProcesses.Clients;
using KvProcesses.Processes;
using static Replication.SystemTests.Upgrades.UpgradeTestBase;

namespace Replication.SystemTests.Upgrades;

/// <summary>Release 0.4 cannot run beside this build, so its nodes are upgraded together.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class StoppedUpgradeTests : IAsyncLifetime
{
    private const string Store = ClusterClient.Group;
    private const string Created = "created";
    private const string Log = "audit";

    private readonly List<string> _rounds = [];
    private string _released = null!;
    private NodeCluster _cluster = null!;

    private static string Current => KvNodeProgram.Assembly;

    public async ValueTask InitializeAsync()
    {
        _released = await ReleasedNode.BuildAsync("10761f4c");
        _cluster = await NodeCluster.InitializeAsync(new() { Assembly = _released, Options = ["--logs", Log] });
        await _cluster.StartAllAsync();
        AssertSuccess(await RunAsync(_released, 1, "store", "create", Created));
        await WriteAsync(_released, 1, "first");
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task All_nodes_stop_and_this_build_starts_on_their_directories()
    {
        await _cluster.KillAsync([1]);
        await WriteAsync(_released, 2, "second");
        await StopAsync(2, 3);

        NodeStartException held = await Assert.ThrowsAsync<NodeStartException>(() => _cluster.StartAsync(
            1, launch => launch with { Assembly = Current, Options = [.. launch.Options, "--hold-upgrade", "true"] }));
        Assert.Matches("HoldUpgrade", held.Message);
        await StartAsync(1, 2, 3);

        await AssertUpgradedAsync();
    }

    [Fact]
    public async Task A_running_node_of_the_release_is_refused_by_name_until_it_is_upgraded()
    {
        await StopAsync(1);
        await StartAsync(1);
        await WriteAsync(_released, 2, "second");
        await StopAsync(2);
        await StartAsync(2);

        await Wait.PassesAsync(async () =>
            Assert.Matches("node 3 runs a release before 0.5", await File.ReadAllTextAsync(_cluster.LogFile(2))));
        await Wait.PassesAsync(async () =>
        {
            string advice = (await RunAsync(Current, 1, "doctor")).Output;
            Assert.Matches("refuses peers before 0.5. Stop node 3,", advice);
            Assert.DoesNotContain("Check the network", advice);
        });
        await WriteAsync(Current, 1, "third");

        await StopAsync(3);
        await StartAsync(3);
        await AssertUpgradedAsync();
    }

    private async Task AssertUpgradedAsync()
    {
        await Wait.UntilAsync(() => _cluster.NodeIds.All(node => HasPassedGate(_cluster, node)));
        await WriteAsync(Current, 3, "upgraded");
        AssertSuccess(await RunAsync(Current, 1, "store", "create", "new"));
        foreach (int node in _cluster.NodeIds)
        {
            using ReplicationClient client =
                new(new() { Endpoints = { _cluster.Addresses[node] }, DiscoverMembers = false });
            await Wait.PassesAsync(async () =>
            {
                foreach (string store in (string[])[Store, Created])
                {
                    Assert.Equal(_rounds, await client.KeyValueStore(store).EnumerateAsync("", ReadConsistency.Eventual)
                        .Select(item => item.ValueAsString()).ToListAsync());
                }

                Assert.Equal(_rounds, await client.ReplicatedLog(Log).ReadAsync(1, ReadConsistency.Eventual)
                    .Select(record => record.ReadString()).ToListAsync());
            });
        }
    }

    private async Task WriteAsync(string build, int node, string round)
    {
        _rounds.Add(round);
        AssertSuccess(await RunAsync(build, node, "put", $"{_rounds.Count}", round, "--store", Store, "--ttl", "1h"));
        AssertSuccess(await RunAsync(build, node, "put", $"{_rounds.Count}", round, "--store", Created));
        AssertSuccess(await RunAsync(build, node, "log", "append", Log, round));
    }

    private Task<ProgramResult> RunAsync(string build, int node, params string[] arguments) =>
        RunToolAsync(build, [.. arguments, "--timeout", "50s", "--endpoints", _cluster.Addresses[node].Authority]);

    private async Task StartAsync(params int[] nodes) =>
        await Task.WhenAll(nodes.Select(node =>
            _cluster.StartAsync(node, launch => launch with { Assembly = Current })));

    private Task StopAsync(params int[] nodes) => Task.WhenAll(nodes.Select(async node =>
    {
        _cluster[node].Terminate();
        Assert.Equal(0, await _cluster[node].WaitForExitAsync(Wait.Patience));
    }));
}
