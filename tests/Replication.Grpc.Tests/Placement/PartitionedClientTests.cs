using Recipes;

namespace Replication.Grpc.Tests.Placement;

[Trait("Size", "Large")]
public sealed class PartitionedClientTests
{
    [Fact]
    public async Task A_watch_of_the_whole_store_has_no_gap_while_partitions_move()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(nodes: 2);
        await cluster.CreateAsync("s", replicas: 1, partitions: 2);
        PartitionedStore store = await cluster.Connect().OpenPartitionedStoreAsync("s");
        Assert.Equal("book", await PartitionRecipes.ReadOwnWriteAsync(store));
        PartitionedPosition start = await store.GetPositionAsync();
        PartitionedPosition position = start;
        List<(int Partition, long Revision)> seen = [];
        using CancellationTokenSource stop = new();
        Task watching = PlacedGroups.RetryAsync(async () =>
        {
            await foreach (PartitionedChangeBatch batch in store.WatchAsync(KeyRange.All, position, false, stop.Token))
            {
                seen.AddRange(batch.Changes.Select(change => (batch.Partition, change.Revision)));
                position = batch.Position;
            }
        });

        Task drain = cluster.DrainAsync(2);
        for (int i = 0, after = 0; after < 10; i++, after += drain.IsCompleted ? 1 : 0)
        {
            await PlacedGroups.RetryAsync(() => store.PutStringAsync($"k{i}", "v"));
            await Task.Delay(10);
        }

        await drain;
        PartitionedPosition end = await store.GetPositionAsync();
        await Wait.UntilAsync(() => watching.IsCompleted
            || Enumerable.Range(0, 2).All(i => position.PositionOf(i).Revision >= end.PositionOf(i).Revision));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
        Assert.All([0, 1], i => Assert.Equal(
            Enumerable.Sequence(start.PositionOf(i).Revision + 1, position.PositionOf(i).Revision, 1),
            seen.Where(change => change.Partition == i).Select(change => change.Revision)));
    }

    [Fact]
    public async Task Running_streams_fail_when_one_partition_goes_down()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(nodes: 2);
        await cluster.CreateAsync("s", replicas: 1, partitions: 2);
        await cluster.CreateAsync("l", replicas: 1, partitions: 2, GroupKind.ReplicatedLog);
        await (await cluster.Connect().OpenPartitionedLogAsync("l")).AppendStringAsync("k", "v");
        GroupNotFoundException wrongKind =
            await Assert.ThrowsAsync<GroupNotFoundException>(() => cluster.Connect().OpenPartitionedStoreAsync("l"));
        Assert.Contains("'l' is a log", wrongKind.Message);
        ReplicationClient client = cluster.Connect(
            options => options.CallTimeout = options.AttemptTimeout = options.ConnectTimeout = TimeSpan.FromSeconds(1));
        using CancellationTokenSource patience = new(4 * Wait.Patience);
        await using var watch = await StartAsync(
            async () => (await client.OpenPartitionedStoreAsync("s")).WatchAsync(KeyRange.All));
        await using var records =
            await StartAsync(async () => (await client.OpenPartitionedLogAsync("l")).SubscribeAsync());

        await cluster[2].DisposeAsync();

        await Task.WhenAll(
            Assert.ThrowsAsync<QuorumUnavailableException>(async () =>
            {
                // Progress of the other partition may come first.
                while (await watch.MoveNextAsync())
                {
                    Assert.Empty(watch.Current.Changes);
                }
            }),
            Assert.ThrowsAsync<QuorumUnavailableException>(async () => await records.MoveNextAsync()));

        async Task<IAsyncEnumerator<T>> StartAsync<T>(Func<Task<IAsyncEnumerable<T>>> open)
        {
            IAsyncEnumerator<T>? stream = null;
            await PlacedGroups.RetryAsync(async () =>
            {
                stream = (await open()).GetAsyncEnumerator(patience.Token);
                Assert.True(await stream.MoveNextAsync());
            });
            return stream!;
        }
    }

    [Fact]
    public async Task A_remote_instance_gets_its_share_from_a_running_one()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(nodes: 1);
        await cluster.CreateAsync("l", replicas: 1, partitions: 2, GroupKind.ReplicatedLog);
        PartitionedLog log = await cluster.Connect().OpenPartitionedLogAsync("l");
        using CancellationTokenSource stop = new();
        List<Task> runs = [];
        try
        {
            await JoinAsync("a", owners: "aa");
            await JoinAsync("b", owners: "ab");
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(runs);
        }

        Task JoinAsync(string instance, string owners)
        {
            LogConsumerOptions options = new() { Instance = instance, CommitInterval = TimeSpan.FromMilliseconds(50) };
            runs.Add(log.CreateConsumer("c", options).RunAsync((_, _, _) => default, stop.Token));
            return Wait.UntilAsync(async () => owners == string.Concat((await log.GetInfoAsync())
                .SelectMany(info => info.Consumers).Select(consumer => consumer.ActiveInstance).Order()));
        }
    }
}
