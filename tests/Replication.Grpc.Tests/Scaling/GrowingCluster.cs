using System.Diagnostics;
using Replication.Errors;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Grpc.Tests.Scaling;

/// <summary>Three founders, and further nodes that run but are not added yet.</summary>
internal sealed class GrowingCluster : IAsyncDisposable
{
    private GrowingCluster(int count, Action<ReplicaHostDefinition> define)
    {
        Members = TestNode.Members(count);
        Nodes = new(Members) { Founders = 3, Define = define };
        Client = new(new() { Endpoints = { Members[0].Address }, CallTimeout = LoopbackCluster.Patience });
    }

    public ClusterMember[] Members { get; }

    public LoopbackCluster Nodes { get; }

    public ReplicationClient Client { get; }

    public ClusterAdmin Admin => Client.Cluster;

    public static async Task<GrowingCluster> StartAsync(int count, Action<ReplicaHostDefinition>? define = null)
    {
        GrowingCluster cluster = new(count, define ?? (_ => { }));
        await cluster.Nodes.StartAsync([.. Enumerable.Range(1, count)]);
        await cluster.UntilAsync(placement => placement.Nodes.All(node => node.IsReachable));
        return cluster;
    }

    /// <summary>Repeats a call that an election or a slow node interrupts.</summary>
    public static async Task RepeatAsync(Func<Task> call)
    {
        for (long start = Stopwatch.GetTimestamp(); ; await Task.Delay(20))
        {
            try
            {
                await call().WaitAsync(2 * LoopbackCluster.Patience);
                return;
            }
            catch (Exception e) when (e is QuorumUnavailableException or CatalogException
                && Stopwatch.GetElapsedTime(start) < LoopbackCluster.Patience)
            {
            }
        }
    }

    public static async Task RefusedAsync(ClusterError error, string words, Func<Task> call)
    {
        ClusterException refusal = await Assert.ThrowsAsync<ClusterException>(() => RepeatAsync(call));
        Assert.Contains(words, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(error, refusal.Error);
    }

    public Task AddAsync(int node) => RepeatAsync(() => Admin.AddNodeAsync(Members[node - 1]));

    /// <summary>Creates "orders", and waits until the founders know it and have their replicas.</summary>
    public async Task CreateAsync(int partitions, int replicas = 3)
    {
        await RepeatAsync(() => Client.CreateStoreAsync(
            "orders", GroupKind.KeyValueStore, new StoreLayout { Partitions = partitions, Replicas = replicas }));
        ReplicaHost[] founders = [Nodes[1], Nodes[2], Nodes[3]];
        await LoopbackCluster.UntilAsync(() => Task.FromResult(founders.All(host =>
            host.Router.View.FindStore("orders") is not null
            && host.Groups.Count(host.Router.IsPlaced) == host.Router.View.Placement.ReplicasOn(host.NodeId))));
    }

    public Task UntilAsync(Func<ClusterPlacement, bool> condition) =>
        LoopbackCluster.UntilAsync(async () => condition(await Admin.GetPlacementAsync()));

    public ValueTask DisposeAsync()
    {
        Client.Dispose();
        return Nodes.DisposeAsync();
    }
}
