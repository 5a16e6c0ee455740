using Harness.Proxies;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Geo;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.Load.Geo;

/// <summary>Two clusters of three processes with default options, linked through delaying proxies.</summary>
internal sealed class LinkedClusters : IAsyncDisposable
{
    public const string Link = "dr";

    private readonly List<NodeCluster> _clusters = [];
    private readonly List<ReplicationClient> _clients = [];

    public Wan Wan { get; } = new(["east", "west"]);

    /// <summary>Gets east's store, without delay.</summary>
    public IKeyValueStore Primary => _clients[0].KeyValueStore(ClusterClient.Group);

    /// <summary>Gets west's store, without delay.</summary>
    public IKeyValueStore Standby => _clients[1].KeyValueStore(ClusterClient.Group);

    public GroupLinks East => _clients[0].Links(ClusterClient.Group);

    public GroupLinks West => _clients[1].Links(ClusterClient.Group);

    /// <summary>Gets the options of a client that dials only these endpoints, so it cannot bypass a proxy.</summary>
    public static ReplicationClientOptions OptionsOf(params IEnumerable<Uri> endpoints)
    {
        ReplicationClientOptions options = new() { DiscoverMembers = false };
        endpoints.ToList().ForEach(options.Endpoints.Add);
        return options;
    }

    public async Task StartAsync(string directory)
    {
        foreach (string region in (string[])["east", "west"])
        {
            _clusters.Add(await NodeCluster.InitializeAsync(new() { Directory = Path.Combine(directory, region) }));
            await _clusters[^1].StartAllAsync();
            using ClusterClient client = new(_clusters[^1]);
            int leader = await client.WaitForLeaderAsync(GeoLoad.Patience);
            _clients.Add(new(new ReplicationClientOptions { Endpoints = { _clusters[^1].Addresses[leader] } }));
        }

        LinkDefinition link = new(Link, new(Routes("west", "east"))) { Target = new(Routes("east", "west")) };
        await GeoLoad.UntilAsync("the link", async () =>
        {
            await West.CreateAsync(link);
            return !(await West.GetStatusAsync()).IsSeeding;
        });
    }

    /// <summary>Creates a client in east that follows the primary.</summary>
    public GeoReplicationClient ConnectFromEast() =>
        new(OptionsOf(Routes("east", "east")), OptionsOf(Routes("east", "west")));

    public async Task<long> PrimaryRevisionAsync() => (await Primary.GetAsync("absent")).Revision;

    public async Task<long> StandbyRevisionAsync() =>
        (await Standby.GetAsync("absent", ReadConsistency.ConsistentPrefix)).Revision;

    /// <summary>Waits until the standby has all that the primary has now, and returns that revision.</summary>
    public async Task<long> CatchUpAsync()
    {
        long end = await PrimaryRevisionAsync();
        await GeoLoad.UntilAsync("the standby to catch up", async () => await StandbyRevisionAsync() >= end);
        return end;
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        await Task.WhenAll(_clusters.Select(cluster => cluster.DisposeAsync().AsTask()));
        await Wan.DisposeAsync();
    }

    private Uri[] Routes(string from, string to) =>
        [.. _clusters[to == "east" ? 0 : 1].Addresses.Values.Select(node => Wan.Route(from, to, node))];
}
