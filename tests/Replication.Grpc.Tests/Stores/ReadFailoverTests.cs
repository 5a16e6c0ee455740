namespace Replication.Grpc.Tests.Stores;

[Trait("Size", "Large")]
public sealed class ReadFailoverTests : ThreeNodeTest
{
    private static readonly byte[] Key = "k"u8.ToArray();

    [Fact]
    public async Task A_partitioned_node_falls_back_or_explains_within_the_default_deadline()
    {
        (IKeyValueStore pinned, IKeyValueStore free) = (await ConnectAsync(3), await ConnectAsync(3, 1, 2));
        await using var watch = await Watches.StartAsync(pinned, new(KeyRange.All) { RequireLeader = true });
        PartitionNode3();
        KeyValueWriteResult write = await Writer.FillAsync("k");
        ReadConsistency session = ReadConsistency.Session(write.SessionToken);
        ReadConsistency bounded = ReadConsistency.BoundedStaleness(TimeSpan.FromTicks(1));
        var behind = Assert.ThrowsAsync<KeyValueStoreException>(() => pinned.GetAsync(Key, session).AsTask());
        var stale = Assert.ThrowsAsync<KeyValueStoreException>(() => pinned.GetAsync(Key, bounded).AsTask());
        Task<KeyValueReadResult> elsewhere = free.GetAsync(Key, session).AsTask();

        ReadConsistency list = ReadConsistency.Linearizable.WithFallback(session, bounded, ReadConsistency.Eventual);
        KeyValueReadResult lowered = await pinned.GetAsync(Key, list);
        Assert.Equal((ReadLevel.Eventual, 3), (lowered.Level, lowered.Node.Value));
        Assert.Equal(ReadLevel.Eventual, (await pinned.ReadRangeAsync(new(KeyRange.All), list)).Level);
        Assert.Equal(write.Revision, (await elsewhere).ModRevision);
        await Assert.ThrowsAsync<QuorumUnavailableException>(watch.NextAsync);
        Assert.Equal(StoreError.SessionNotReady, (await behind).Error);
        Assert.Equal(lowered.Revision, (await behind).AvailableRevision);
        Assert.Equal(StoreError.TooStale, (await stale).Error);
    }

    [Fact]
    public async Task Watches_overflow_to_the_other_configured_nodes_only()
    {
        IKeyValueStore store = await ConnectAsync(1, 2);
        await using var first = await Watches.StartAsync(store);
        await using var second = await Watches.StartAsync(store);
        Assert.Equal([1, 2], new[] { first.Current.Node.Value, second.Current.Node.Value }.Order());
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => Watches.StartAsync(store));
        Assert.Equal(StoreError.TooManyWatchers, error.Error);
    }
}
