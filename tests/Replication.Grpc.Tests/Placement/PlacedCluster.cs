using Replication.Cluster.Levels;
using Replication.Cluster.Placement;
using Replication.Errors;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Grpc.Tests.Placement;

/// <summary>A loopback cluster for placed groups. It also has the unplaced store "kv".</summary>
internal sealed class PlacedCluster(LoopbackCluster nodes) : IAsyncDisposable
{
    private readonly List<ReplicationClient> _clients = [];

    public LoopbackCluster Nodes => nodes;

    public Guid ClusterId => nodes.ClusterId;

    private IEnumerable<int> Running => nodes.Transports.Keys.Where(node => !nodes[node].IsStopping);

    public ReplicaHost this[int node] => nodes[node];

    public static async Task<PlacedCluster> StartAsync(
        int nodes, Action<ReplicaHostDefinition>? define = null, Action<int, GrpcTransportOptions>? configure = null)
    {
        ClusterMember[] members = TestNode.Members(nodes);
        LoopbackCluster cluster = new(members)
        {
            ClusterId = Guid.NewGuid(),
            Define = define ?? (_ => { }),
            Configure = configure ?? ((_, _) => { }),
        };
        await cluster.StartAsync([.. Enumerable.Range(1, nodes)]);
        return new PlacedCluster(cluster);
    }

    /// <summary>Repeats a call while the cluster is not ready for it.</summary>
    public static async Task RetryAsync(Func<Task> call)
    {
        using CancellationTokenSource patience = new(LoopbackCluster.Patience);
        while (true)
        {
            try
            {
                await call();
                return;
            }
            catch (ReplicationException) when (!patience.IsCancellationRequested)
            {
                await Task.Delay(20);
            }
        }
    }

    public Uri AddressOf(int node) => nodes.Transports[node].Address!;

    /// <summary>Creates a client that starts at some nodes, or at all.</summary>
    public ReplicationClient Connect(params int[] endpoints) => Connect(_ => { }, endpoints);

    public ReplicationClient Connect(Action<ReplicationClientOptions> configure, params int[] endpoints)
    {
        ReplicationClientOptions options = new()
        {
            CallTimeout = LoopbackCluster.Patience,
            AttemptTimeout = LoopbackCluster.Patience / 3,
            ConnectTimeout = LoopbackCluster.Patience / 3,
        };
        foreach (int node in endpoints is [] ? Running : endpoints)
        {
            options.Endpoints.Add(AddressOf(node));
        }

        configure(options);
        _clients.Add(new ReplicationClient(options));
        return _clients[^1];
    }

    /// <summary>Creates a store or log, and waits until every node knows it and every replica serves.</summary>
    public async Task CreateAsync(
        string name, int? replicas, int? partitions = null, GroupKind kind = GroupKind.KeyValueStore)
    {
        StoreLayout layout = new() { Replicas = replicas, Partitions = partitions };
        await RetryAsync(() => nodes[Running.First()].CreateStoreAsync(name, kind, layout));
        foreach (string group in partitions is int count ? PartitionName.GroupsOf(name, count) : [name])
        {
            await LoopbackCluster.UntilAsync(() => Task.FromResult(
                Running.All(node => nodes[node].Router.View.FindGroup(group) is not null)
                && NodesOf(group).All(node =>
                    nodes[node].FindGroup(group)?.Gate?.Format >= GroupFormat.Upgraded)));
        }
    }

    public int[] NodesOf(string group) =>
    [
        .. Running.Select(node => nodes[node].Router.View.FindGroup(group)).MaxBy(view => view?.Generation)!
            .Members.Select(member => member.Id.Value),
    ];

    public int NodeWithout(string group) => Running.Except(NodesOf(group)).First();

    /// <summary>Moves all placed replicas off a node, and waits until it has freed them.</summary>
    public async Task DrainAsync(int node)
    {
        await RetryAsync(() => nodes[node].Placement.ProposeAsync(new SetDraining(new(node), true), default));
        await LoopbackCluster.UntilAsync(() => Task.FromResult(!nodes[node].Groups.Any(nodes[node].Router.IsPlaced)));
    }

    public ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        return nodes.DisposeAsync();
    }
}
