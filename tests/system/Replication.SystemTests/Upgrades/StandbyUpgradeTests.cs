using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Geo;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.SystemTests.Upgrades;

/// <summary>Upgrades two linked clusters of release 0.4 under load, and makes them a primary and its standby.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class StandbyUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(output, "10761f4c")
{
    private const string Store = ClusterClient.Group;

    [Fact]
    public async Task The_link_works_throughout_and_is_adopted_once_both_gates_have_opened()
    {
        await using NodeCluster west = await NodeCluster.InitializeAsync(
            new NodeClusterOptions { Directory = Path.Combine(Folder, "west"), Nodes = 1, Assembly = Released });
        await Task.WhenAll(Cluster.Nodes.StartAllAsync(), west.StartAllAsync());
        using ReplicationClient copy = new(new() { Endpoints = { west.Addresses[1] } });
        using ReplicationClient east = ConnectPatiently(1);
        StandbyDefinition standby = new(new([.. Cluster.Nodes.Addresses.Values]));
        Task<List<string>> inserts = StartLoad();
        await Cluster.MoreWritesAsync(300);
        await copy.Links(Store).CreateAsync(new("dr", standby.Source));
        await AssertRefusedAsync();

        await west.KillAsync([1]);
        await west.StartAsync(1, launch => launch with { Assembly = Current });
        await Wait.PassesAsync(() => copy.Standby.GetStatusAsync());
        await AssertRefusedAsync();

        await RestartAsync(1, Current);
        await RestartAsync(2, Current);
        await StopAsync(3);
        await StartAsync(3, Current, "--hold-upgrade", "true");
        await AssertRefusedAsync();

        await RestartAsync(3, Current);
        await Wait.PassesAsync(() => copy.Standby.CreateAsync(standby));
        await AssertNothingLostAsync(inserts, node: 1);
        await copy.Standby.SwitchoverAsync();
        await copy.KeyValueStore(Store).PutAsync("moved", "1", durability: WriteDurability.GeoAcked("dr"));
        Assert.Null((await copy.Standby.VerifyAsync().SingleAsync()).Problem);

        async Task AssertRefusedAsync()
        {
            await Wait.PassesAsync(async () => Assert.Equal(
                LinkError.Incompatible,
                (await Assert.ThrowsAsync<LinkException>(() => copy.Standby.CreateAsync(standby))).Error));
            await Wait.PassesAsync(
                () => east.KeyValueStore(Store).PutAsync("copied", "1", durability: WriteDurability.GeoAcked("dr")));
        }
    }
}
