using KvProcesses.Clients;
using KvProcesses.Processes;

namespace Replication.SystemTests.Upgrades;

/// <summary>Upgrades a cluster of release 0.5 that has a link, leases, a log, a catalog and backups.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class RollingUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(output, "--logs", Log)
{
    private const string Log = "audit";
    private const string Store = ClusterClient.Group;
    private const string Link = "dr";

    private readonly List<string> _rounds = [];

    [Fact]
    public async Task Nothing_is_lost_and_all_nodes_can_roll_back_until_the_gate_opens()
    {
        await using NodeCluster standby = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = Path.Combine(Folder, "standby"),
            Nodes = 1,
            Options = ["--logs", Log],
            Assembly = Released,
        });
        await Task.WhenAll(Cluster.Nodes.StartAllAsync(), standby.StartAllAsync());
        using ReplicationClient copy = new(new() { Endpoints = { standby.Addresses[1] } });
        Task<List<string>> inserts = StartLoad();
        await WaitForRecordAsync();
        await Cluster.MoreWritesAsync(300);
        foreach (string group in (string[])[Store, Log])
        {
            await copy.Links(group).CreateAsync(new(Link, new([.. Cluster.Nodes.Addresses.Values])));
        }

        await UseEverythingAsync("released", copy, Released);
        await UpgradeAndRollBackAsync(copy);

        await RestartAsync(3, Current);
        await RestartAsync(2, Current);
        await RestartAsync(1, Current);
        await PassGateAsync();
        await UseEverythingAsync("upgraded", copy, Current);
        await AssertNothingLostAsync(inserts, 1);
        Assert.NotEqual(0, (await RestoreAsync(Released, "too-new")).ExitCode);
        AssertSuccess(await RestoreAsync(Current, "chain"));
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

        Assert.Matches("Upgrade this node", await File.ReadAllTextAsync(Cluster.Nodes.LogFile(3)));
        await StartAsync(3, Current);
        await AssertNothingLostAsync(inserts, 3);
    }

    private async Task UpgradeAndRollBackAsync(ReplicationClient copy)
    {
        await RestartAsync(1, Current, needsSnapshot: true);
        await ExpectFindingAsync("mixed-versions", @"0\.5.* on nodes 2, 3; .* on node 1\.");

        // With one node down, every commit needs both releases.
        await StopAsync(2);
        await CommitWithAsync(leader: 3, follower: 1);
        await CommitWithAsync(leader: 1, follower: 3);
        await StartAsync(2, Current);
        await UseEverythingAsync("mixed", copy, Current);

        await StopAsync(3);
        await StartAsync(3, Current, Hold);
        await ExpectFindingAsync("upgrade-pending", @"waits for node 3\.");
        await UseEverythingAsync("held", copy, Current);
        AssertSuccess(await RestoreAsync(Released, "held"));

        foreach (int node in Cluster.Nodes.NodeIds)
        {
            await RestartAsync(node, Released);
        }

        await UseEverythingAsync("rolled-back", copy, Released);
    }

    // Writes through each feature, and checks this and all earlier rounds in both clusters.
    private async Task UseEverythingAsync(string round, ReplicationClient copy, string tool)
    {
        using ReplicationClient client = Connect(await Cluster.LeaderAsync());
        RemoteKeyValueStore store = client.KeyValueStore(Store);
        long lease = (await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        await store.PutAsync($"lease/{round}", round, leaseId: lease);
        await store.KeepAliveAsync(lease);
        await store.PutAsync($"ttl/{round}", round, TimeSpan.FromHours(1));
        await store.PutAsync("brief", round, TimeSpan.FromSeconds(1));
        await client.ReplicatedLog(Log).AppendStringAsync(round);
        await client.CreateStoreAsync(round);
        await client.KeyValueStore(round).PutAsync("deleted", "");
        await client.DeleteStoreAsync(round);
        await client.CreateStoreAsync(round);
        await client.KeyValueStore(round).PutAsync("kept", "");
        _rounds.Add(round);
        AssertSuccess(await RunAsync(tool, ["backup", "create", "--to", Backups, "--incremental"]));

        await Wait.UntilAsync("the key expires", async () => await store.GetStringAsync("brief") is null);
        await store.PutAsync("copied", round, durability: WriteDurability.GeoAcked(Link));
        await Wait.UntilAsync("the standby has the records", async () => _rounds.Count
            == await copy.ReplicatedLog(Log).ReadAsync(1, ReadConsistency.ConsistentPrefix).CountAsync());
        foreach (string name in _rounds)
        {
            Assert.Equal("kept"u8.ToArray(), (await client.KeyValueStore(name).EnumerateAsync().SingleAsync()).Key);
            foreach (string key in (string[])[$"lease/{name}", $"ttl/{name}"])
            {
                Assert.Equal(name, await store.GetStringAsync(key));
                Assert.Equal(name, await copy.KeyValueStore(Store).GetStringAsync(key, ReadConsistency.Eventual));
            }
        }
    }

    private Task<ProgramResult> RestoreAsync(string build, string name) => RunToolAsync(build,
    [
        "backup", "restore", Backups, "--node-id", "1", "--cluster-id", $"{Guid.NewGuid()}",
        "--data-directory", Path.Combine(Folder, name), "--member", "1=127.0.0.1:1",
    ]);
}
