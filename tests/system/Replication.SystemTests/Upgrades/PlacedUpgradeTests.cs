using System.Diagnostics;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Geo;
using Replication.Hosting;

namespace Replication.SystemTests.Upgrades;

/// <summary>Upgrades a cluster that has placed and partitioned groups, a consumer, etcd clients, encryption, a standby
/// and backups.</summary>
/// <remarks>A leadership transfer must end within one election timeout, also on a busy machine.</remarks>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class PlacedUpgradeTests(ITestOutputHelper output)
    : UpgradeTestBase(output, "--election-timeout-min", "2s", "--election-timeout-max", "4s")
{
    private const string Link = "dr";

    private readonly IReadOnlyList<int> _etcdPorts = FreePorts.Take(2);
    private readonly Stopwatch _elapsed = Stopwatch.StartNew();

    private string[] Key => ["--encryption-key", Path.Combine(Folder, "master.key")];

    [Fact]
    public async Task Nothing_is_lost_while_either_release_leads_receives_replicas_or_is_the_standby()
    {
        KeyFile.Create(Key[1]);
        await using NodeCluster standby = await NodeCluster.InitializeAsync(
            new() { Directory = Path.Combine(Folder, "standby"), Nodes = 1, Assembly = Released });
        await Task.WhenAll([standby.StartAllAsync(), .. Cluster.Nodes.NodeIds.Select(StartReleasedAsync)]);
        await Cluster.LeaderAsync();
        using ReplicationClient client = ConnectTo(Cluster.Nodes.Addresses.Values);
        using ReplicationClient copy = ConnectTo(standby.Addresses.Values);
        await Task.WhenAll(PlacedLoad.CreateGroupsAsync(client, 3), PlacedLoad.CreateGroupsAsync(copy, 1));
        await ForEachGroupAsync(copy, links => links.CreateAsync(new(Link, new([.. Cluster.Nodes.Addresses.Values]))));
        await using PlacedLoad load = new(client, _etcdPorts);
        await load.StartAsync();
        await ReachedAsync(load, "the release serves");
        await BackUpAsync(Released);
        Cluster.StartLoad();
        Task<List<string>> inserts = InsertAsync();

        await UpgradeAsync(client, load);

        await load.StopAsync();
        await AssertNothingLostAsync(inserts, 1);
        await load.AssertNothingLostAsync(client);

        // The release's tool is also a client of this build.
        await BackUpAsync(Released);
        await AssertChainRestoresAsync(load);

        // Either release can be the primary of the other.
        await ForEachGroupAsync(copy, links => links.SwitchoverAsync(Link));
        await load.AssertNothingLostAsync(copy);
        await AssertCopiesAsync(copy, client, "from the release");
        await ForEachGroupAsync(client, links => links.SwitchoverAsync(Link));
        Assert.Equal(
            Cluster.Nodes.Addresses.Values.ToHashSet(),
            (await copy.Links(ClusterClient.Group).GetStatusAsync()).Links[0].Peer.Endpoints.ToHashSet());
        await standby.KillAsync([1]);
        await standby.StartAsync(1, launch => launch with { Assembly = Current });
        await AssertCopiesAsync(client, copy, "both upgraded");
        await AssertReleaseIsRefusedAsync(client);
    }

    // Node 2 stays plain, so files also pass between encrypted and plain nodes.
    protected override string[] OptionsOf(int node) => node switch
    {
        1 => ["--etcd", $"127.0.0.1:{_etcdPorts[0]}", .. Key],
        2 => ["--etcd", $"127.0.0.1:{_etcdPorts[1]}"],
        _ => Key,
    };

    private static ReplicationClient ConnectTo(IEnumerable<Uri> addresses)
    {
        ReplicationClientOptions options =
            new() { CallTimeout = Wait.Patience, AttemptTimeout = Wait.Patience / 3 };
        addresses.ToList().ForEach(options.Endpoints.Add);
        return new(options);
    }

    private static async Task ForEachGroupAsync(ReplicationClient cluster, Func<GroupLinks, Task> action)
    {
        GroupLinks[] groups =
        [
            cluster.Links(ClusterClient.Group), cluster.Links(PlacedLoad.Placed),
            .. (await cluster.OpenPartitionedLinksAsync(PlacedLoad.Shop)).Partitions,
            .. (await cluster.OpenPartitionedLinksAsync(PlacedLoad.Events)).Partitions,
        ];

        // The manual says to repeat a link command that fails for some partitions.
        await Task.WhenAll(groups.Select(links => Wait.UntilAsync("both clusters respond", async () =>
        {
            try
            {
                await action(links);
                return true;
            }
            catch (LinkException e) when (e.Error == LinkError.Unavailable)
            {
                return false;
            }
        })));
    }

    private static async Task AssertCopiesAsync(ReplicationClient primary, ReplicationClient standby, string value)
    {
        foreach (string name in (string[])[ClusterClient.Group, PlacedLoad.Placed])
        {
            await primary.KeyValueStore(name).PutAsync("copied", value);
            await Wait.UntilAsync($"the standby of {name} has '{value}'", async () =>
                await standby.KeyValueStore(name).GetStringAsync("copied", ReadConsistency.ConsistentPrefix) == value);
        }

        await (await primary.OpenPartitionedLogAsync(PlacedLoad.Events)).AppendStringAsync("copied", value);
        await Wait.UntilAsync($"the standby has the record '{value}'", async () =>
            await (await standby.OpenPartitionedLogAsync(PlacedLoad.Events))
                .ReadAsync(null, ReadConsistency.ConsistentPrefix).AnyAsync(each => each.Record.ReadString() == value));
    }

    private async Task UpgradeAsync(ReplicationClient client, PlacedLoad load)
    {
        // Both running nodes are old, so the release sends its files to this build, and leads the catalog.
        await RestartAsync(1, Current, needsSnapshot: true);
        await client.CreateStoreAsync("mixed", GroupKind.KeyValueStore, new StoreLayout { Replicas = 3 });
        await client.KeyValueStore("mixed").PutAsync("key", "value");
        await ReachedAsync(load, "node 1 is upgraded");

        // With one node down, every commit needs both releases.
        await StopAsync(3);
        foreach (int leader in (int[])[2, 1])
        {
            await LeadAllAsync(client, leader);
            await ReachedAsync(load, $"node {leader} leads");
        }

        await StartAsync(3, Current);
        await BackUpAsync(Current);

        // No call transfers the catalog's leadership, but a leader hands it over when it stops.
        await RestartAsync(2, Released);

        // Node 2 keeps any gate closed, so this build can still move replicas to an empty node of the release.
        int added = await Cluster.Nodes.StartNewAsync();
        await client.Cluster.AddNodeAsync(new(new(added), Cluster.Nodes.Addresses[added]));
        ClusterPlacement placement = await client.Cluster.DrainNodeAsync(new(3)).WaitAsync(3 * Wait.Patience);
        Assert.Equal(6, placement.Groups.Count(group => group.Nodes.Contains(new(added))));
        await client.Cluster.RemoveNodeAsync(new(3));
        await Cluster.Nodes.RetireAsync(3);
        await ReachedAsync(load, $"node {added} has replaced node 3");

        // This build also recovers what a killed node of the release leaves.
        await Cluster.KillAsync(2);
        await StartAsync(2, Current);
        await StopAsync(added);
        await StartAsync(added, Current, Hold);
        await RestartAsync(added, Current);
        await PassGateAsync();
        await LeadAllAsync(client, added);
        await ReachedAsync(load, "all nodes are upgraded");
        Assert.Equal("value", await client.KeyValueStore("mixed").GetStringAsync("key"));
    }

    private async Task AssertReleaseIsRefusedAsync(ReplicationClient client)
    {
        int node = await Cluster.Nodes.StartNewAsync();
        using ReplicationClient brief = Connect(1);
        Exception error = await Assert.ThrowsAnyAsync<ReplicationException>(() => brief.Cluster
            .AddNodeAsync(new ClusterMember(new(node), Cluster.Nodes.Addresses[node]))
            .WaitAsync(2 * Wait.Patience));
        Output.WriteLine(error.Message);
        Assert.Matches("release", error.Message);
        Assert.DoesNotContain(
            (await client.Cluster.GetPlacementAsync()).Nodes,
            each => each.Id.Value == node && each.Role == Raft.MemberRole.Voter);
    }

    private async Task LeadAllAsync(ReplicationClient client, int node)
    {
        RemoteNodeStatus status = await client.GetStatusAsync(Cluster.Nodes.Addresses[1]);
        await Task.WhenAll(status.Groups.Select(group => client.TransferLeadershipAsync(group.Group, new(node))));
    }

    private async Task AssertChainRestoresAsync(PlacedLoad load)
    {
        Uri address = new($"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        await using NodeProcess node = await StartRestoredAsync(address, Key);
        using ReplicationClient restored = ConnectTo([address]);
        await load.AssertNothingLostAsync(restored);
    }

    private Task<NodeProcess> StartReleasedAsync(int node) =>
        Cluster.Nodes.StartAsync(node, launch => launch with { Options = [.. launch.Options, .. OptionsOf(node)] });

    private async Task BackUpAsync(string build) => AssertSuccess(
        await RunAsync(build, ["backup", "create", "--to", Backups, "--incremental", "--compress", .. Key]));

    private async Task ReachedAsync(PlacedLoad load, string stage)
    {
        await load.ProgressAsync();
        Output.WriteLine($"After {_elapsed.Elapsed.TotalSeconds:F0} s, {stage}: {load}.");
    }
}
