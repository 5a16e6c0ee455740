using Replication.Grpc.Calls;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

/// <summary>Gives each test a real node with a store and a log, and a client for it.</summary>
public abstract class SingleNodeTest : IAsyncLifetime
{
    protected SingleNodeTest()
    {
        ClusterMember[] members = TestCluster.OnLoopback(1);
        Cluster = new(members) { Define = Define, ConfigureTransport = (_, options) => Configure(options) };
        Channel = new(new("127.0.0.1", members[0].Address.Port), new());
        Client = new(new()
        {
            Endpoints = { members[0].Address },
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience,
            ConnectTimeout = Wait.Patience,
        });
    }

    protected ReplicationClient Client { get; }

    protected ReplicaHost Host => Cluster[1];

    private protected NodeChannel Channel { get; }

    private TestCluster Cluster { get; }

    public async ValueTask InitializeAsync() => await Cluster.StartNodesAsync(1);

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        Channel.Dispose();
        await Cluster.DisposeAsync();
    }

    protected virtual void Define(ReplicaHostDefinition definition) => definition.ReplicatedLogs.Add("log");

    protected virtual void Configure(GrpcTransportOptions options)
    {
    }

    protected IKeyValueStore StoreOf(bool isRemote) => isRemote ? Client.KeyValueStore("kv") : Host.KeyValueStore("kv");

    protected IReplicatedLog LogOf(bool isRemote) => isRemote ? Client.ReplicatedLog("log") : Host.ReplicatedLog("log");
}
