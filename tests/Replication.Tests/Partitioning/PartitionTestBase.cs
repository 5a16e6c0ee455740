using Replication.Tests.Catalog;
using Replication.Tests.Placement;

namespace Replication.Tests.Partitioning;

/// <summary>A cluster whose partitions have one replica each, so that no leader changes by itself.</summary>
public abstract class PartitionTestBase(int nodes = 1) : IAsyncLifetime
{
    private readonly CancellationTokenSource _patience = new(TimeSpan.FromMinutes(2));

    private protected TestCluster Cluster { get; private set; } = null!;

    protected CancellationToken Patience => _patience.Token;

    public async ValueTask InitializeAsync() => Cluster = await PlacedCluster.StartAsync(nodes);

    public async ValueTask DisposeAsync()
    {
        await _patience.CancelAsync();
        await Cluster.DisposeAsync();
        _patience.Dispose();
    }

    protected static string KeyIn(int partition, int count, string prefix = "k") =>
        Enumerable.Range(0, 100_000).Select(i => $"{prefix}{i}")
            .First(key => PartitionKey.PartitionOf(key, count) == partition);

    protected static async Task<T> NextAsync<T>(IAsyncEnumerator<T> stream, Func<T, bool>? isWanted = null)
    {
        do
        {
            Assert.True(await stream.MoveNextAsync());
        }
        while (isWanted?.Invoke(stream.Current) == false);
        return stream.Current;
    }

    protected async Task<PartitionedStore> CreateStoreAsync(string name, int partitions)
    {
        await Cluster.CreatePlacedAsync(name, replicas: 1, partitions);
        return await Cluster.Node(1).OpenPartitionedStoreAsync(name);
    }

    protected async Task<PartitionedLog> CreateLogAsync(string name, int partitions)
    {
        await Cluster.CreatePlacedAsync(name, replicas: 1, partitions, GroupKind.ReplicatedLog);
        return await Cluster.Node(1).OpenPartitionedLogAsync(name);
    }

    protected Task DeleteAsync(string name) => CatalogCluster.DeleteAsync(Cluster.Node(1), name);
}
