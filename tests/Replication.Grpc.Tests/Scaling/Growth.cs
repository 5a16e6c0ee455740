using Replication.Hosting;

namespace Replication.Grpc.Tests.Scaling;

/// <summary>Helpers for tests that add and remove nodes.</summary>
internal static class Growth
{
    /// <summary>Starts three founders, and further nodes that run but are not added yet.</summary>
    public static async Task<TestCluster> StartAsync(int count, Action<ReplicaHostDefinition>? define = null)
    {
        TestCluster cluster =
            await new TestCluster(TestCluster.OnLoopback(count)) { Founders = 3, Define = define }.StartAllAsync();
        await cluster.UntilAsync(placement => placement.Nodes.All(node => node.IsReachable));
        return cluster;
    }

    /// <summary>Repeats a call that an election or a slow node interrupts.</summary>
    public static Task RepeatAsync(Func<Task> call) =>
        Wait.RetryAsync(call, error => error is QuorumUnavailableException or CatalogException);

    public static async Task RefusedAsync(ClusterError error, string words, Func<Task> call)
    {
        ClusterException refusal = await Assert.ThrowsAsync<ClusterException>(() => RepeatAsync(call));
        Assert.Contains(words, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(error, refusal.Error);
    }

    public static Task AddAsync(this TestCluster cluster, int node) =>
        RepeatAsync(() => cluster.Client.Cluster.AddNodeAsync(cluster.Members[node - 1]));

    /// <summary>Creates "orders", and waits until the founders know it and have their replicas.</summary>
    public static async Task CreateOrdersAsync(this TestCluster cluster, int partitions, int replicas = 3)
    {
        await RepeatAsync(() => cluster.Client.CreateStoreAsync(
            "orders", GroupKind.KeyValueStore, new StoreLayout { Partitions = partitions, Replicas = replicas }));
        await Wait.UntilAsync(() => cluster.Hosts.Take(3).All(host => host.Router.View.FindStore("orders") is not null
            && host.Groups.Count(host.Router.IsPlaced) == host.Router.View.Placement.ReplicasOn(host.NodeId)));
    }

    public static Task UntilAsync(this TestCluster cluster, Func<ClusterPlacement, bool> condition) =>
        Wait.UntilAsync(async () => condition(await cluster.Client.Cluster.GetPlacementAsync()));
}
