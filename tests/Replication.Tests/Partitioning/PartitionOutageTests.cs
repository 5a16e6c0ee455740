using Replication.Tests.Placement;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Partitioning;

[Trait("Size", "Large")]
public sealed class PartitionOutageTests() : PartitionTestBase(nodes: 3)
{
    [Fact]
    public async Task A_partition_without_a_quorum_looks_neither_empty_nor_quiet()
    {
        await Cluster.CreatePlacedAsync("s", replicas: 3, partitions: 2);
        await Cluster.CreatePlacedAsync("l", replicas: 3, partitions: 2, GroupKind.ReplicatedLog);
        PartitionedStore store = await Cluster.Node(1).OpenPartitionedStoreAsync("s");
        PartitionedLog log = await Cluster.Node(1).OpenPartitionedLogAsync("l");
        PartitionedPosition position = await RetryAsync(() => store.GetPositionAsync());

        await Cluster.StopNodeAsync(Cluster.Node(2));
        await Cluster.StopNodeAsync(Cluster.Node(3));

        await Task.WhenAll(
            FailsAsync(async () => await store.WatchAsync(KeyRange.All, position).CountAsync(Patience)),
            FailsAsync(async () => await log.SubscribeAsync().CountAsync(Patience)));
    }

    [Fact]
    public async Task A_lost_partition_fails_only_the_calls_that_need_it()
    {
        PartitionedStore store = await CreateStoreAsync("s", 3);
        PartitionedLog log = await CreateLogAsync("l", 3);
        int up = Enumerable.Range(0, 3).First(index => Cluster.NodesOf($"s#{index}/3") is [1]);
        int upLog = Enumerable.Range(0, 3).First(index => Cluster.NodesOf($"l#{index}/3") is [1]);
        string tag = $"{{{KeyIn(up, 3)}}}";

        await Cluster.StopNodeAsync(Cluster.Node(3));

        await store.PutStringAsync($"{tag}/a", "v");
        Assert.Equal(1, await store.EnumerateAsync(tag).CountAsync());
        await log.AppendStringAsync(KeyIn(upLog, 3), "v");
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Patience);
        await Task.WhenAll(
            log.CreateConsumer("c").RunAsync((_, _, _) => new(stop.CancelAsync()), stop.Token),
            FailsAsync(async () => await store.EnumerateAsync("", ReadConsistency.Eventual).FirstAsync(Patience)),
            FailsAsync(() => store.CountAsync()),
            FailsAsync(() => store.ExportAsync(Stream.Null)),
            FailsAsync(async () => await store.WatchAsync(KeyRange.All).FirstAsync(Patience)),
            FailsAsync(async () => await log.ReadAsync().CountAsync(Patience)));
        Assert.False(Patience.IsCancellationRequested);
    }

    private static async Task FailsAsync(Func<Task> call) => await Assert.ThrowsAsync<QuorumUnavailableException>(call);
}
