using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.SystemTests.Upgrades;

/// <summary>Upgrades a cluster of release 0.2 that has a standby, leases, a log, a catalog and backups.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class LinkedUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(output, Commit, "--logs", Log)
{
    private const string Commit = "9b31b873";
    private const string Log = "audit";
    private const string Store = ClusterClient.Group;
    private const string Link = "dr";

    private static readonly string[] Hold = ["--hold-upgrade", "true"];
    private static readonly string[] PutWithDeadline =
        ["put", "code", "1", "--store", Store, "--expires", $"{DateTime.UtcNow.AddDays(1):O}"];

    private readonly List<string> _rounds = [];

    [Fact]
    public async Task Nothing_is_lost_and_release_0_2_can_replace_a_node_until_the_gate_opens()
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
        Cluster.StartLoad();
        Task<List<string>> inserts = InsertAsync();
        await Cluster.MoreWritesAsync(300);
        foreach (string group in (string[])[Store, Log])
        {
            await copy.Links(group).CreateAsync(new(Link, new([.. Cluster.Nodes.Addresses.Values])));
        }

        await UseEverythingAsync("released", copy, Released);
        int old = await UpgradeAndRollBackAsync(copy);

        await RestartAsync(old, Current);
        await Wait.UntilAsync("only the standby is missing", async () =>
            (await RunAsync(Current, PutWithDeadline)).Error.Contains("linked cluster"));
        await UseEverythingAsync("upgraded", copy, Current);
        await AssertReleaseCannotOpenAsync(1);
        await AssertNothingLostAsync(inserts, old);
        Assert.NotEqual(0, (await RestoreAsync(Released, "too-new")).ExitCode);
        AssertSuccess(await RestoreAsync(Current, "chain"));
        string[] inspect = ["inspect", "--data-directory", Path.Combine(Folder, "chain")];
        Assert.Matches("identity has format version 2", (await RunToolAsync(Released, inspect)).Error);

        // Either release can be the primary of the other.
        using ReplicationClient client = Connect(1);
        await copy.Links(Store).SwitchoverAsync(Link);
        await copy.KeyValueStore(Store).PutAsync("moved", "1", durability: WriteDurability.GeoAcked(Link));
        await client.Links(Store).SwitchoverAsync(Link);
        Assert.Equal("1", await client.KeyValueStore(Store).GetStringAsync("moved"));

        await standby.KillAsync([1]);
        await standby.StartAsync(1, launch => launch with { Assembly = Current });
        await Wait.UntilAsync("a deadline is accepted", async () =>
            (await RunAsync(Current, PutWithDeadline)).ExitCode == 0);
        await UseEverythingAsync("both", copy, tool: null);
        await AssertReleaseCannotJoinAsync();
    }

    // Returns the node of the release that has replaced node 3. The others end on this build.
    private async Task<int> UpgradeAndRollBackAsync(ReplicationClient copy)
    {
        await RestartAsync(1, Current, needsSnapshot: true);
        await StopAsync(2);
        await CommitWithAsync(leader: 3, follower: 1);
        await CommitWithAsync(leader: 1, follower: 3);
        await StartAsync(2, Current);
        await UseEverythingAsync("mixed", copy, Current);

        await UpgradeWithHeldGateAsync(3, Hold);
        await UseEverythingAsync("held", copy, Current);
        ProgramResult refused = await RunAsync(Current, PutWithDeadline);
        Assert.True(refused.ExitCode != 0 && refused.Error.Contains("waiting for node 3"), $"{refused}");
        ProgramResult doctor = await RunAsync(Current, ["doctor", "--sample", "1s"]);
        Assert.Matches(@"(?s)upgrade-pending.*waits for node 3\.", doctor.Output);
        AssertSuccess(await RestoreAsync(Released, "held"));

        // The release installs the snapshots of this build.
        int old = await RollBackAsync(3);
        await UseEverythingAsync("rolled-back", copy, Released);
        return old;
    }

    // Writes through each feature, and checks this and all earlier rounds in both clusters.
    private async Task UseEverythingAsync(string round, ReplicationClient copy, string? tool)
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
        if (tool is not null)
        {
            AssertSuccess(await RunAsync(tool, ["backup", "create", "--to", Backups, "--incremental"]));
        }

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
