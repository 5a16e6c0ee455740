using System.Diagnostics;
using Harness.Proxies;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Grpc;
using Replication.Kv;
using static Replication.Load.Geo.GeoBenchmark;
using static Replication.Load.Geo.GeoLoad;

namespace Replication.Load.Geo;

/// <summary>Measures a group with one voter in each of three regions, which are named by the node ids.</summary>
internal sealed class StretchedGroup(NodeCluster cluster, Wan wan)
{
    public static async Task MeasureAsync(string directory, int passes)
    {
        await using Wan wan = new(["1", "2", "3"]);
        wan.SetRoundTrip(RoundTrip);
        await using NodeCluster cluster =
            await NodeCluster.InitializeAsync(new() { Directory = Path.Combine(directory, "stretched") });
        StretchedGroup group = new(cluster, wan);
        await Task.WhenAll(cluster.NodeIds.Select(group.StartAsync));
        await group.ReadAsync();
        List<double> times = [];
        while (times.Count < 2 * passes)
        {
            times.Add(await group.LoseLeaderAsync());
        }

        Print(
            $"Recovery from {times.Count} losses of the leader's region", Spread(times, " ms"), "under 3 s",
            times.Max() < 3000);
    }

    private Task<NodeProcess> StartAsync(int node)
    {
        string peers = string.Join(',', cluster.NodeIds.Except([node])
            .Select(peer => $"{peer}={Route(node, peer).GetLeftPart(UriPartial.Authority)}"));
        return cluster.StartAsync(node, launch => launch with { Options = ["--timing", "wan", "--peer", peers] });
    }

    private async Task ReadAsync()
    {
        // The client starts at the distant leader, and has to find its own region's node.
        (int leader, int follower) = await SettleAsync();
        using ReplicationClient client = new(LinkedClusters.OptionsOf(
            cluster.NodeIds.OrderBy(node => node != leader).Select(node => Route(follower, node))));
        RemoteKeyValueStore store = client.KeyValueStore(ClusterClient.Group);
        Stopwatch clock = Stopwatch.StartNew();
        await UntilAsync("a read from the nearest node", async () =>
            (await store.GetAsync("local", ReadConsistency.ConsistentPrefix)).Node.Value == follower);
        Print("A new client finds the nearest node", $"{clock.Elapsed.TotalSeconds:F1} s");
        await LocalReads.MeasureAsync("stretched follower", store, store);
        Print("Linearizable reads by the same client", LocalReads.Describe(
            await LocalReads.TimeAsync(store, TimeSpan.FromSeconds(1), ReadConsistency.Linearizable)));
    }

    private async Task<double> LoseLeaderAsync()
    {
        (int leader, int follower) = await SettleAsync();
        using ReplicationClient client = new(LinkedClusters.OptionsOf(cluster.Addresses[follower]));
        long cut = 0;
        TimedPut[] puts = await PaceAsync(client.KeyValueStore(ClusterClient.Group), 100, async acknowledged =>
        {
            await NextPutAsync(acknowledged);
            await Task.Delay(500);
            wan.Isolate($"{leader}");
            cut = Stopwatch.GetTimestamp();
            await NextPutAsync(acknowledged);
            wan.Heal();
        });
        return Milliseconds(cut, puts.First(put => put.Started > cut).Acknowledged);
    }

    private async Task<(int Leader, int Follower)> SettleAsync()
    {
        using ClusterClient client = new(cluster);
        int leader = 0;
        await UntilAsync("a leader that all nodes follow", async () =>
        {
            NodeView?[] views = await Task.WhenAll(cluster.NodeIds.Select(client.ViewAsync));
            leader = views[0]?.Leader ?? 0;
            return leader != 0 && views.All(view => view?.Leader == leader);
        });
        return (leader, cluster.NodeIds.First(node => node != leader));
    }

    private Uri Route(int from, int to) => wan.Route($"{from}", $"{to}", cluster.Addresses[to]);
}
