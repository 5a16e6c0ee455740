namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class StandbyRouteTests : TwoSiteTest
{
    private static readonly WriteDurability Geo = WriteDurability.GeoAcked("dr");

    private static KeyValueTransaction Put => new KeyValueTransaction().Then(TxnOperation.Put("k", "v"));

    [Fact]
    public async Task Every_route_of_a_standby_names_the_primary()
    {
        await West.FollowAsync(East, prefix: Key);
        RemoteKeyValueStore store = West.Store;
        Task[] calls =
        [
            store.TryPutAsync(Key, Key).AsTask(), store.TryPutAsync(Key, new byte[100_000]).AsTask(),
            store.WithDurability(Geo).TryPutAsync(Key, Key).AsTask(), store.TryCommitAsync(Put).AsTask(),
            store.WriteTentativeAsync(Put).AsTask(), store.GrantLeaseAsync(TimeSpan.FromHours(1)).AsTask(),
            store.KeepAliveAsync(1).AsTask(), store.GetLeaseAsync(1).AsTask(),
            store.ScanPageAsync(Key, default, 1).AsTask(), store.ReadRangeAsync(new(KeyRange.Key(Key))).AsTask(),
            .. Enumerable.Range(0, 20).Select(_ => store.GetAsync(Key).AsTask()),
        ];

        foreach (Task call in calls)
        {
            Assert.Equal(East.Address.Endpoints, (await Assert.ThrowsAsync<NotPrimaryException>(() => call)).Primary);
        }
    }

    [Fact]
    public async Task Only_the_gets_outside_the_prefix_fail_when_gets_share_a_read()
    {
        await West.FollowAsync(East, prefix: Key);

        var pairs = Enumerable.Range(0, 200).Select(_ => (
            West.Store.GetAsync(Key, ReadConsistency.Eventual).AsTask(),
            West.Store.GetAsync(new byte[1], ReadConsistency.Eventual).AsTask())).ToArray();

        foreach (var (inside, outside) in pairs)
        {
            Assert.True((await inside).Found);
            var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => outside);
            Assert.Equal(StoreError.NotReplicated, error.Error);
        }
    }

    [Fact]
    public async Task Geo_acked_writes_wait_for_the_standby_on_every_route()
    {
        await West.FollowAsync(East, prefix: Key);
        IKeyValueStore store = East.Store.WithAcknowledgement(new()).WithDurability(Geo);
        await Assert.ThrowsAsync<ArgumentException>(() => store.TryPutAsync(new byte[1], Key).AsTask());
        await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.TryCommitAsync(Put, new() { Durability = WriteDurability.GeoAcked("typo") }).AsTask());
        long before = (await store.PutAsync(Key, Key)).Revision;
        await West.Links.PauseAsync("dr");

        // More calls wait than one HTTP/2 connection has streams.
        Task<TransactionResult> transaction = store.TryCommitAsync(Put).AsTask();
        Task<KeyValueWriteResult>[] puts =
        [
            store.TryPutAsync(Key, new byte[100_000]).AsTask(), store.WithSession().TryPutAsync(Key, Key).AsTask(),
            .. Enumerable.Range(0, 300).Select(_ => store.TryPutAsync(Key, Key).AsTask()),
        ];
        await East.ReachAsync(before + puts.Length + 1);
        Assert.DoesNotContain(puts.Append<Task>(transaction), write => write.IsCompleted);
        await West.Links.ResumeAsync("dr");

        Assert.True((await transaction).Succeeded);
        Assert.All(
            await Task.WhenAll(puts),
            put => Assert.Equal((WriteOutcome.Committed, Geo), (put.Outcome, put.Durability)));
    }
}
