using Replication.Hosting;
using Replication.Invoking;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Epochs;

[Trait("Size", "Large")]
public sealed class CursorTests
{
    private static readonly RangeQuery Orders = new(KeyRange.Prefix("orders/")) { Limit = 2 };

    [Fact]
    public async Task A_recovery_that_keeps_another_write_in_the_same_place_fails_the_readers()
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StartAsync(options => options.ReadTimeout = Patience, time: clock);
        ReplicaHost old = await cluster.LeaderAsync();
        await (await cluster.LeaderAsync("audit")).TransferLeadershipAsync("audit", old.NodeId);
        await cluster.LeaderAsync("audit", old.NodeId.Value);
        await FillAsync(old.Kv(), 3);
        LogCursor kept = await AppendAsync(old.ReplicatedLog("audit"), "kept");

        // The isolated leader stores a write that the majority then replaces.
        cluster.Network.Isolate(old.NodeId);
        await Task.WhenAll(
            old.Kv().TryPutAsync(Bytes("orders/0"), Bytes("minority")).AsTask(),
            old.ReplicatedLog("audit").TryAppendAsync(Bytes("minority")).AsTask());
        await cluster.StopNodeAsync(old);
        clock.Shift(TimeSpan.FromSeconds(1));
        LogCursor lost = await AppendAsync((await cluster.LeaderAsync("audit")).ReplicatedLog("audit"), "majority");
        KeyValueStore target = await cluster.KvAsync();
        MovingStore store = new(() => target);
        StorePosition position = (await store.PutAsync("orders/0", "majority")).Position;
        await using IAsyncEnumerator<KeyValuePage> pages = store.EnumeratePagesAsync(Orders).GetAsyncEnumerator();
        await pages.MoveNextAsync();
        await cluster.StopAllAsync();

        QuorumRecovery.Execute(cluster.DiskOf(old.NodeId.Value), ClusterId, "test", Store, "audit");
        ReplicaHost host = await cluster.StartNodeAsync(old.NodeId.Value);
        target = host.Kv();

        await LostAsync(store.WatchAsync(new ChangeQuery(Orders.Range).ContinueAfter(position)).FirstAsync().AsTask());
        await LostAsync(pages.MoveNextAsync().AsTask());
        await LostAsync(host.ReplicatedLog("audit").SubscribeAfterAsync(lost).FirstAsync().AsTask());
        Assert.Equal("minority", await store.GetStringAsync("orders/0"));
        Assert.Equal("minority", (await host.ReplicatedLog("audit").ReadAfterAsync(kept).SingleAsync()).ReadString());
    }

    [Fact]
    public async Task A_cursor_that_is_ahead_of_a_standby_waits()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.Host.Links("audit").CreateAsync(west.From(east));
        west.IsCutOff = true;
        LogCursor cursor = await AppendAsync(east.Host.ReplicatedLog("audit"), "first");
        await AppendAsync(east.Host.ReplicatedLog("audit"), "second");
        ReplicatedLog standby = west.Host.ReplicatedLog("audit");

        Assert.Equal(cursor, standby.ReadPage(2, long.MaxValue, [], cursor));
        Task<LogRecord> next = standby.SubscribeAfterAsync(cursor).FirstAsync().AsTask();
        west.IsCutOff = false;

        Assert.Equal("second", (await next.WaitAsync(Patience)).ReadString());
    }

    [Fact]
    public void The_text_of_a_cursor_round_trips_and_damage_is_refused()
    {
        Random random = new(7);
        for (int i = 0; i < 500; i++)
        {
            LogCursor cursor = new(random.NextInt64(), random.NextInt64() >> (i % 64), new(random.NextInt64()));
            string text = cursor.ToString();
            Assert.Equal(cursor, LogCursor.Parse(text));
            Assert.Throws<FormatException>(
                () => LogCursor.Parse(text.Insert(random.Next(text.Length), $"{"-: x."[i % 5]}")));
        }

        Assert.Throws<FormatException>(() => LogCursor.Parse("17"));
        Assert.Throws<FormatException>(() => LogCursor.Parse($"{long.MaxValue}:1:1"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(5)]
    public async Task A_watch_continues_a_list_during_which_the_history_overflowed(int keys)
    {
        await using TestCluster cluster =
            await StoreClusters.StartAsync(1, options => options.StoreDefaults.MaxHistoryBytes = 64 << 10);
        MovingStore store = new((await cluster.LeaderAsync()).Kv);
        await FillAsync(store, keys);
        StorePosition position = default;

        await foreach (KeyValuePage page in store.EnumeratePagesAsync(Orders))
        {
            await UntilAsync(() => store.LastHold is not null);
            await store.PutAsync("orders/0", "changed");
            for (int i = 0; i < 10; i++)
            {
                await store.PutAsync("other", new byte[64 << 10]);
            }

            position = page.Position;
        }

        await UntilAsync(() => store.LastHold <= ScanHolds.Linger);
        KeyValueChange change = await store.WatchAsync(new ChangeQuery(Orders.Range).ContinueAfter(position))
            .SelectMany(batch => batch.Changes).FirstAsync();
        Assert.Equal(position.Revision + 1, change.Revision);
    }

    [Fact]
    public async Task Finished_scans_give_way_to_other_holds()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        await store.HoldHistoryAsync(1, 1, ScanHolds.Linger);
        await Task.WhenAll(Enumerable.Range(1, KeyValueFormat.MaxHolds - 1).Select(scan => store
            .HoldHistoryAsync(ScanHolds.IdOf(scan << 16), 1, ScanHolds.Linger * (scan == 9 ? 1 : 5)).AsTask()));

        await store.HoldHistoryAsync(2, 1, ScanHolds.Linger);

        var error = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.HoldHistoryAsync(3, 1, ScanHolds.Linger).AsTask());
        Assert.Equal(StoreError.TooManyHolds, error.Error);
    }

    internal static async Task<LogCursor> AppendAsync(ReplicatedLog log, string value) =>
        (await log.ReadAsync(await log.AppendStringAsync(value)).FirstAsync()).Cursor;

    internal static async Task LostAsync(Task read) => Assert.Equal(
        StoreError.SessionLost,
        (await Assert.ThrowsAsync<KeyValueStoreException>(() => read.WaitAsync(Patience))).Error);

    private static async Task FillAsync(IKeyValueStore store, int keys) =>
        await Task.WhenAll(Enumerable.Range(0, keys).Select(key => store.PutAsync($"orders/{key}", "v")));

    /// <summary>Moves to another node, as a remote client does.</summary>
    private sealed class MovingStore(Func<IKeyValueStore> target)
        : DelegatingKeyValueStore(new InvokedStore(Store, new DirectInvoker<IKeyValueStore>(target)))
    {
        public TimeSpan? LastHold { get; private set; }

        public override async ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken)
        {
            T result = await base.ExecuteAsync(request, cancellationToken);
            LastHold = (request as StoreRequest.HoldHistory)?.Duration ?? LastHold;
            return result;
        }
    }
}
