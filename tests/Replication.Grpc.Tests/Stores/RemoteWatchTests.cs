using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

[Trait("Size", "Large")]
public sealed class RemoteWatchTests : SingleNodeTest
{
    private const int MaxWatchers = 10_000;
    private static readonly TimeSpan StopGrace = TimeSpan.FromSeconds(10);

    private IKeyValueStore Remote => StoreOf(isRemote: true);

    private IKeyValueStore Local => StoreOf(isRemote: false);

    [Fact]
    public async Task All_allowed_watches_and_other_calls_share_one_connection()
    {
        await Local.FillAsync("k");
        List<IAsyncEnumerator<ChangeBatch>> watches = [];
        while (watches.Count < MaxWatchers)
        {
            watches.AddRange(await Task.WhenAll(Enumerable.Range(0, 1000).Select(_ => Watches.StartAsync(Remote))));
        }

        var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => Watches.StartAsync(Remote));
        Assert.Equal(StoreError.TooManyWatchers, error.Error);
        long revision = (await Remote.FillAsync("k")).Revision;
        Assert.All(
            await Task.WhenAll(watches.Select(watch => watch.NextAsync())),
            batch => Assert.Equal(revision, Assert.Single(batch.Changes).Revision));

        await watches[0].DisposeAsync();
        await Wait.UntilAsync(
            async () => await Record.ExceptionAsync(() => Watches.StartAsync(Remote)) is null);
    }

    [Fact]
    public async Task Watches_of_one_revision_get_their_own_keys_and_previous_values()
    {
        long revision = (await Local.FillAsync("a")).Revision + 1;
        await Local.CommitAsync(new KeyValueTransaction().Then(TxnOperation.Put("a", ""), TxnOperation.Put("b", "")));
        foreach ((string key, bool previous) in new[] { ("a", true), ("a", true), ("a", false), ("b", false) })
        {
            await using var watch = await Watches.StartAsync(
                Remote, new(KeyRange.Key(key)) { FromRevision = revision, IncludePrevious = previous });
            KeyValueChange change = Assert.Single((await watch.NextAsync()).Changes);
            Assert.Equal((key[0], previous), ((char)change.Item.Key.Span[0], change.Previous.HasValue));
        }
    }

    [Fact]
    public async Task Revisions_and_changes_above_the_message_limit_arrive_whole()
    {
        const int Bytes = 2 << 20;
        await Local.FillAsync("a", Bytes);
        await Local.FillAsync("b", Bytes);
        await Local.FillAsync("c", Bytes);
        long overwrite = (await Local.FillAsync("a", Bytes - 1)).Revision;
        await Local.CommitAsync(new KeyValueTransaction().Then(TxnOperation.DeleteRange(KeyRange.All)));

        ChangeQuery query = new(KeyRange.All) { FromRevision = overwrite, IncludePrevious = true };
        await using var watch = await Watches.StartAsync(Remote, query);
        (int, int)[][] revisions = [[(Bytes - 1, Bytes)], [(0, Bytes - 1), (0, Bytes), (0, Bytes)]];
        foreach ((int, int)[] expected in revisions)
        {
            Assert.Equal(expected, SizesOf(await watch.NextAsync()));
            Assert.Equal(expected, SizesOf(await Remote.ReadChangesAsync(query)));
            query = query.ContinueAfter(watch.Current.Position);
        }

        static IEnumerable<(int, int)> SizesOf(ChangeBatch batch) =>
            batch.Changes.Select(change => (change.Item.Value.Length, change.Previous!.Value.Value.Length));
    }

    [Fact]
    public async Task An_unread_watch_does_not_buffer_its_backlog_and_does_not_delay_another()
    {
        long revision = (await Local.FillAsync("k")).Revision;
        await using var slow = await Watches.StartAsync(Remote, new(KeyRange.All) { MaxBytes = 1 });
        await using var fast = await Watches.StartAsync(Remote);
        for (int i = 0; i < 20; i++)
        {
            revision = (await Local.FillAsync("k")).Revision;
            Assert.Equal(revision, (await fast.NextAsync()).Revision);
        }

        await Remote.CompactAsync(revision);
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(async () =>
        {
            // Open watches can read compacted history for about a second.
            for (int i = 0; i < 10; i++)
            {
                Assert.Single((await slow.NextAsync()).Changes);
                await Task.Delay(TimeSpan.FromSeconds(1));
            }
        });
        Assert.Equal((StoreError.Compacted, revision), (error.Error, error.AvailableRevision));
    }

    [Theory]
    [InlineData(2)] // Just above the client's window: the last write completes, but stays buffered.
    [InlineData(6)]
    public async Task Idle_and_blocked_watches_do_not_delay_shutdown(int mebibytes)
    {
        long first = (await Local.FillAsync("k")).Revision;
        ChangesRequest all = new() { Group = "kv", FromRevision = first };
        using var idle = Channel.History.Watch(new() { Group = "kv", Keys = new() { Key = RawStoreTests.Bytes("z") } });
        using var blocked = Channel.History.Watch(all);
        Assert.True(await idle.ResponseStream.MoveNext() && await blocked.ResponseStream.MoveNext());
        using var many = Channel.History.WatchMany();
        await many.RequestStream.WriteAsync(new() { Commands = { new WatchCommand { Id = 1, Start = all } } });
        Assert.True(await many.ResponseStream.MoveNext());
        for (int i = 0; i < mebibytes; i++)
        {
            await Local.FillAsync("k", 1 << 20);
        }

        await Host.DisposeAsync().AsTask().WaitAsync(StopGrace * 0.9);
        RpcException end = await Assert.ThrowsAsync<RpcException>(() => idle.ResponseStream.MoveNext());
        Assert.Equal(StatusCode.Unavailable, end.StatusCode);
    }

    [Fact]
    public async Task Disposing_the_client_ends_its_watches()
    {
        await Local.FillAsync("k");
        await using var watch = await Watches.StartAsync(Remote);
        Task next = watch.NextAsync();
        Client.Dispose();
        await Assert.ThrowsAnyAsync<ReplicationException>(() => next);
    }

    protected override void Configure(GrpcTransportOptions options) =>
        (options.MaxClientConnections, options.StopGrace) = (1, StopGrace);

    protected override void Define(ReplicaHostDefinition definition)
    {
        definition.Options.StoreDefaults.MaxWatchers = MaxWatchers;
        (definition.Options.KeyValue.ValueBytesMax, definition.Options.KeyValue.BatchBytesMax) = (2 << 20, 3 << 20);
    }
}
