using Replication.Grpc.Tests.Remote;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

/// <summary>Three real nodes that allow one watch each. Node 3 reaches its peers and clients through relays.</summary>
public abstract class ThreeNodeTest : IAsyncLifetime
{
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(3);
    private readonly TcpRelay[] _peerRelays;
    private readonly List<ReplicationClient> _clients = [];

    protected ThreeNodeTest()
    {
        _peerRelays = [.. _members.Select(member => new TcpRelay(member.Address.Port))];
        ClientRelay = new(_members[2].Address.Port);
        Cluster = new(_members)
        {
            Define = Define,
            ConfigureTransport = (node, options) =>
            {
                foreach (int peer in node == 3 ? [1, 2] : new[] { 3 })
                {
                    options.PeerAddresses[new(peer)] = _peerRelays[peer - 1].Address;
                }
            },
        };
    }

    protected IKeyValueStore Writer => Cluster[1].KeyValueStore("kv");

    protected ReplicationClient LastClient => _clients[^1];

    private protected TestCluster Cluster { get; }

    private protected TcpRelay ClientRelay { get; }

    public async ValueTask InitializeAsync()
    {
        await Cluster.StartNodesAsync(1, 2, 3);
        long revision = (await Writer.FillAsync("k")).Revision;
        await Wait.UntilAsync(async () => (await Cluster[3].KeyValueStore("kv")
            .GetAsync("k"u8.ToArray(), ReadConsistency.ConsistentPrefix)).Revision >= revision);
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        await Cluster.DisposeAsync();
        await Task.WhenAll(_peerRelays.Append(ClientRelay).Select(relay => relay.DisposeAsync().AsTask()));
    }

    protected virtual void Define(Hosting.ReplicaHostDefinition node) => node.Options.StoreDefaults.MaxWatchers = 1;

    protected void PartitionNode3() => Array.ForEach(_peerRelays, relay => relay.IsFrozen = true);

    /// <summary>Creates a client that uses only the given nodes, and waits until it reads from the first.</summary>
    protected async Task<IKeyValueStore> ConnectAsync(params int[] nodes)
    {
        ReplicationClientOptions options = new() { DiscoverMembers = false };
        Array.ForEach(nodes, n => options.Endpoints.Add(n == 3 ? ClientRelay.Address : _members[n - 1].Address));
        _clients.Add(new(options));
        RemoteKeyValueStore store = _clients[^1].KeyValueStore("kv");
        await Wait.UntilAsync(async () =>
            (await store.GetAsync("k"u8.ToArray(), ReadConsistency.ConsistentPrefix)).Node.Value == nodes[0]);
        return store;
    }
}
