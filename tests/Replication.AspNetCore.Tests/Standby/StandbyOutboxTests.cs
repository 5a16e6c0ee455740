using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Replication.Geo;
using Replication.Hosting;
using Replication.Log;
using Replication.Patterns.Collections;
using Replication.Patterns.Transfer;

namespace Replication.AspNetCore.Tests.Standby;

/// <summary>An outbox across the forced failover of a standby cluster.</summary>
[Trait("Size", "Large")]
public sealed class StandbyOutboxTests : Applications
{
    private const int East = 1;
    private const int West = 2;
    private const string Orders = "orders";
    private const string Events = "events";

    private static readonly KeyRange Rows = KeyRange.Prefix("_outbox/");

    private readonly IHost[] _sites = new IHost[3];
    private string _settings = "";
    private bool _holdsUpgrade;

    [Fact]
    public async Task The_log_has_no_event_of_a_write_that_the_store_lost_until_the_write_is_imported()
    {
        await StartPairAsync();
        await using (Relay relay = RelayOf(East))
        {
            await AddAsync(East, 1);
            await WaitUntilCopiedAsync(1);
            await PauseAsync(Orders);
            await SendAsync(2);
            await WaitUntilHeldAsync(Orders);
        }

        await FailOverAsync();
        await ExpectAsync(1);

        await StartSiteAsync(East);
        using ReplicationClient east = Client(East);
        await Wait.UntilAsync(async () => (await east.Standby.GetStatusAsync()).Role == GeoRole.Fenced);
        GroupDivergence lost = (await east.Standby.FailbackAsync()).Single(each => each.Group == Orders);
        using MemoryStream report = new();
        await ReportExport.WriteAsync(
            report, lost.Report, null, (await Links(East, Orders).GetStatusAsync()).Revision,
            Links(East, Orders).ReadDivergenceAsync(lost.Report.Id));
        report.Position = 0;
        long marks = await Store(_sites[West]).CountAsync(SentMark.RangeOf(Events));
        await Store(_sites[West]).ImportAsync(report, new() { OpenOutbox = _ => LogOf(West) });

        Assert.Equal(marks, await Store(_sites[West]).CountAsync(SentMark.RangeOf(Events)));
        await ExpectAsync(1, 2);
    }

    [Fact]
    public async Task The_new_primary_sends_the_events_that_its_log_lacks_in_order()
    {
        await StartPairAsync();
        await using (Relay relay = RelayOf(East))
        {
            await AddAsync(East, 1);
            await WaitUntilCopiedAsync(1);
            await PauseAsync(Events);
            await SendAsync(2, 3, 4);
        }

        await WaitUntilSameAsync(Orders);
        await FailOverAsync();

        await ExpectAsync(1, 2, 3, 4);
    }

    [Fact]
    public async Task The_new_primary_does_not_repeat_the_events_that_its_log_has()
    {
        await StartPairAsync();
        await PauseAsync(Events);
        await using (Relay relay = RelayOf(East))
        {
            await SendAsync(1, 2);
        }

        await Links(West, Events).ResumeAsync("standby");
        await WaitUntilSameAsync(Events);
        await PauseAsync(Events);
        await AddAsync(East, 3);
        using (OutboxRelay once = new(LogOf(East), null))
        {
            await once.MoveBatchAsync(Store(_sites[East]), default);
        }

        await WaitUntilSameAsync(Orders);
        await FailOverAsync();

        await ExpectAsync(1, 2, 3);
    }

    [Fact]
    public async Task A_new_snapshot_of_the_log_waits_for_the_store()
    {
        await StartPairAsync();
        await PauseAsync(Orders);
        await PauseAsync(Events);
        await LogOf(East).AppendJsonAsync(0);
        await LogOf(East).TrimAsync(2);
        await using (Relay relay = RelayOf(East))
        {
            await SendAsync(1);
        }

        await Links(West, Events).ResumeAsync("standby");
        await WaitUntilHeldAsync(Orders);
        Assert.Equal(0, (await Links(West, Events).GetStatusAsync()).Revision);

        await Links(West, Orders).ResumeAsync("standby");
        await WaitUntilSameAsync(Events);
        await FailOverAsync();
        await ExpectAsync(1);
    }

    [Fact]
    public async Task A_new_snapshot_of_the_store_has_the_events_that_the_log_lacks()
    {
        _settings = "Host:StoreDefaults:MaxHistoryBytes=65536 Host:StoreDefaults:MaxHeldHistoryBytes=0";
        await StartPairAsync();
        await PauseAsync(Orders);
        await PauseAsync(Events);
        await using (Relay relay = RelayOf(East))
        {
            await SendAsync(1, 2);
        }

        // This exceeds the history that the store keeps.
        await Store(_sites[East]).PutAsync("large", new byte[200_000]);
        await Store(_sites[East]).DeleteAsync("large");
        await Assert.ThrowsAnyAsync<ReplicationException>(
            () => Store(_sites[East]).ReadChangesAsync(new(Rows) { FromRevision = 1 }).AsTask());
        await Links(West, Orders).ResumeAsync("standby");
        await WaitUntilSameAsync(Orders);
        await FailOverAsync();

        await ExpectAsync(1, 2);
    }

    [Fact]
    public async Task Each_partition_of_a_store_keeps_its_writes_and_events_together()
    {
        await StartPairAsync();
        using ReplicationClient east = Client(East), west = Client(West);
        await east.CreateStoreAsync("shop", GroupKind.KeyValueStore, new StoreLayout { Partitions = 3 });
        PartitionedStore shop = await east.OpenPartitionedStoreAsync("shop");
        string[] groups = [.. shop.Partitions.Select(partition => partition.Name)];
        await WaitUntilProtectedAsync(groups);
        int[] all = [.. Enumerable.Range(1, 12)];
        string behind = shop.PartitionFor("n/1").Name;
        await west.Links(behind).PauseAsync("standby");
        await using (Relay relay = new(shop, LogOf(East)))
        {
            foreach (int number in all)
            {
                await AddAsync(shop.PartitionFor($"n/{number}"), LogOf(East), number);
                await Wait.UntilAsync(async () => (await LogOf(East).GetInfoAsync()).Count >= number);
            }

            await WaitUntilHeldAsync(behind);
        }

        await Task.WhenAll(groups.Except([behind]).Select(WaitUntilSameAsync));
        await FailOverAsync();

        PartitionedStore copy = await west.OpenPartitionedStoreAsync("shop");
        await using Relay successor = new(copy, LogOf(West));
        int[] kept = [.. all.Where(number => shop.PartitionFor($"n/{number}").Name != behind)];
        await Wait.UntilAsync(async () => (await EventsAsync(West)).Length >= kept.Length);
        Assert.NotEmpty(kept);
        Assert.Equal(kept.Length, await copy.CountAsync(KeyRange.Prefix("n/")));
        Assert.Equal(kept, (await EventsAsync(West)).Order());
    }

    [Fact]
    public async Task Two_relays_lose_nothing_in_a_switchover_and_a_failover_under_load()
    {
        await StartPairAsync();
        await RunUnderLoadAsync(East, () => Node(_sites[West]).Host.Standby.SwitchoverAsync());
        await WaitUntilProtectedAsync(Orders, Events);
        await RunUnderLoadAsync(West, () => Node(_sites[East]).Host.Standby.FailoverAsync());

        await using Relay relay = RelayOf(East);
        await AddAsync(East, int.MaxValue);
        await Wait.UntilAsync(async () => (await EventsAsync(East)).Contains(int.MaxValue));
        var items = await Store(_sites[East]).EnumerateAsync("n/").ToListAsync();
        Assert.Equal(
            items.OrderBy(item => item.ModRevision).Select(item => JsonSerializer.Deserialize<int>(item.Value.Span)),
            (await EventsAsync(East)).Distinct());

        async Task RunUnderLoadAsync(int site, Func<Task> promote)
        {
            await using Relay first = RelayOf(site), second = RelayOf(site);
            int next = site * 100_000;
            Task writers = Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Task.Run(async () =>
            {
                for (int i = 0; i < 2000; i++)
                {
                    await AddAsync(site, Interlocked.Increment(ref next));
                    await Task.Delay(2);
                }
            })));
            await Wait.UntilAsync(() => next % 100_000 > 1000);
            await promote();
            await writers.ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }
    }

    [Theory]
    [InlineData(Events, Orders)]
    [InlineData(Orders, Events)]
    public async Task An_excluded_half_does_not_hold_back_the_other_and_the_status_names_the_pair(
        string excluded, string copied)
    {
        await StartPairAsync(excluded);
        await using Relay relay = RelayOf(East);

        await SendAsync(1);

        await Wait.UntilAsync(async () => await Store(_sites[East]).CountAsync(Rows) == 0);
        await WaitUntilSameAsync(copied);
        Assert.Equal(excluded == Events ? null : 1, (await LogOf(East).GetInfoAsync()).StandbyPosition);
        using ReplicationClient east = Client(East);
        await Wait.UntilAsync(async () => (await east.Standby.GetStatusAsync()).UnprotectedOutboxes.Count > 0);
        Assert.Equal([new(Orders, Events)], (await east.Standby.GetStatusAsync()).UnprotectedOutboxes);
    }

    [Fact]
    public async Task A_log_whose_copy_has_stopped_keeps_no_events_in_the_store()
    {
        // Before the gate a deletion has no proof, so the standby stops instead of following it.
        _holdsUpgrade = true;
        await StartPairAsync();
        using ReplicationClient east = Client(East);
        await east.CreateStoreAsync("audit", GroupKind.ReplicatedLog);
        IReplicatedLog log = east.ReplicatedLog("audit");
        await WaitUntilProtectedAsync("audit");
        await log.WithDurability(WriteDurability.GeoAcked()).AppendJsonAsync(0);
        await east.DeleteStoreAsync("audit");
        await east.CreateStoreAsync("audit", GroupKind.ReplicatedLog);
        await Wait.UntilAsync(async () => (await Links(West, "audit").GetStatusAsync()).Role == GeoRole.Fenced);

        await AddAsync(Store(_sites[East]), log, 1);
        await using Relay relay = new(new(Orders, [Store(_sites[East])]), log);

        await Wait.UntilAsync(async () => await Store(_sites[East]).CountAsync(Rows) == 0);
        Assert.Null((await log.GetInfoAsync()).StandbyPosition);
    }

    [Fact]
    public async Task A_record_that_names_an_unknown_store_or_revision_does_not_stop_the_copy()
    {
        await StartPairAsync();

        foreach (string origin in new[] { "7:nowhere", "1000000:orders", "x:orders", "7:", "7:events", "7:a b/#" })
        {
            await LogOf(East).AppendBatchAsync(
                [new(new byte[1], new Dictionary<string, string> { [OutboxOrigin.Header] = origin })]);
        }

        using ReplicationClient east = Client(East);
        await Wait.UntilAsync(async () => (await east.ReplicatedLog(Events).GetInfoAsync()).StandbyPosition == 6);
    }

    [Fact]
    public async Task Relays_repeat_nothing_during_an_outage_of_the_standby_and_clean_up_after_it()
    {
        await StartPairAsync();
        await StopAsync(_sites[West]);

        // There are more marks than one read returns.
        int[] all = [.. Enumerable.Range(1, 300)];
        foreach (int[] numbers in all.Chunk(140))
        {
            await using Relay restarted = RelayOf(East);
            await SendAsync(numbers);
            await Wait.UntilAsync(async () => await Store(_sites[East]).CountAsync(Rows) == 2 * numbers[^1]);
        }

        await using Relay relay = RelayOf(East);
        await StartSiteAsync(West);
        await WaitUntilCopiedAsync(all.Length);
        Assert.Equal(all, await EventsAsync(East));
    }

    [Fact]
    public async Task An_event_that_is_held_survives_the_release_of_the_events_around_it()
    {
        await StartPairAsync();
        await PauseAsync(Events);
        IKeyValueStore store = Store(_sites[East]);
        await AddAsync(East, 1);
        await store.CommitAsync(new KeyValueTransaction().Then(OutboxRows.PutsOf(Orders, Events, ["{"u8.ToArray()])));
        await AddAsync(East, 2);
        await using Relay relay = RelayOf(East);
        await Wait.UntilAsync(async () => await store.CountAsync(Rows) == 5);

        await Links(West, Events).ResumeAsync("standby");

        await Wait.UntilAsync(async () => await store.CountAsync(SentMark.RangeOf(Events)) == 0);
        Assert.Equal("{"u8.ToArray(), Assert.Single((await store.ReadRangeAsync(new(Rows))).Items).Value);
        Assert.Equal([1, 2], (await EventsAsync(East)).ToList());
    }

    [Fact]
    public async Task The_relay_gives_up_on_the_standby_after_a_day()
    {
        await StartPairAsync();
        await StopAsync(_sites[West]);
        FakeTimeProvider time = new();
        using LoggedEvents logged = new();
        await using Relay relay = new(new(Orders, [Store(_sites[East])]), LogOf(East), logged, time);
        await SendAsync(1);
        await Wait.UntilAsync(async () => await Store(_sites[East]).CountAsync(Rows) == 2);

        time.Advance(TimeSpan.FromDays(1));

        await Wait.UntilAsync(async () => await Store(_sites[East]).CountAsync(Rows) == 0);
        Assert.Single(logged.With(3792));
    }

    [Fact]
    public async Task A_write_can_wait_for_the_standby_cluster()
    {
        await StartPairAsync();
        WriteDurability standby = WriteDurability.GeoAcked();

        TransactionResult put = await Store(_sites[East]).WithDurability(standby).PutAsync("k", "v");
        await StopAsync(_sites[West]);
        LogAppendResult append =
            await LogOf(East).WithDurability(standby.WithFallback(WriteDurability.Quorum)).AppendAsync(new byte[1]);

        Assert.Equal(standby, put.EnsureCommitted().Durability);
        Assert.Equal(WriteDurability.Quorum, append.EnsureCommitted().Durability);
    }

    private static async Task AddAsync(IKeyValueStore store, IReplicatedLog log, int number) =>
        await new JsonCollection<int>(store, "n/") { Outbox = log }
            .AddAsync($"{number}", number, [OutboxEvent.Create("added", number)]);

    private Task AddAsync(int site, int number) => AddAsync(Store(_sites[site]), LogOf(site), number);

    private IReplicatedLog LogOf(int site) => _sites[site].Services.GetRequiredService<IReplicatedLog>();

    private GroupLinks Links(int site, string group) => Node(_sites[site]).Host.Links(group);

    private async Task<int[]> EventsAsync(int site) => await LogOf(site)
        .ReadAfterAsync(await LogOf(site).SeekAsync(default)).Select(each => each.ReadJson<int>()).ToArrayAsync();

    private Relay RelayOf(int site) => new(new(Orders, [Store(_sites[site])]), LogOf(site));

    // Each number gets a batch of its own.
    private async Task SendAsync(params int[] numbers)
    {
        foreach (int number in numbers)
        {
            LogCursor end = await LogOf(East).SeekAsync(LogStart.End);
            await AddAsync(East, number);
            await LogOf(East).SubscribeAfterAsync(end).FirstAsync().AsTask().WaitAsync(Patience);
            await Wait.UntilAsync(async () => await Store(_sites[East]).CountAsync(OutboxRows.RangeOf(Events))
                <= await Store(_sites[East]).CountAsync(SentMark.RangeOf(Events)));
        }
    }

    // A last write shows that the relay has nothing else to send.
    private async Task ExpectAsync(params int[] numbers)
    {
        int last = 1000 + numbers.Length;
        await using Relay relay = RelayOf(West);
        await AddAsync(West, last);
        await Wait.UntilAsync(async () => (await EventsAsync(West)).Contains(last));

        Assert.Equal(numbers, (await EventsAsync(West)).Where(number => number < 1000));
        Assert.Equal(
            numbers,
            await Store(_sites[West]).EnumerateJsonAsync<int>("n/").Select(item => item.Value)
                .Where(number => number < 1000).ToArrayAsync());
    }

    private Task PauseAsync(string group) => Links(West, group).PauseAsync("standby");

    private Task WaitUntilCopiedAsync(long events) => Wait.UntilAsync(async () =>
        (await LogOf(East).GetInfoAsync()).StandbyPosition == events
        && await Store(_sites[East]).CountAsync(Rows) == 0
        && await Store(_sites[West]).CountAsync(Rows, ReadConsistency.ConsistentPrefix) == 0);

    private Task WaitUntilSameAsync(string group) => Wait.UntilAsync(async () =>
        (await Links(East, group).GetStatusAsync()).Revision == (await Links(West, group).GetStatusAsync()).Revision);

    // It also ends if the log is copied without waiting, so that the test fails by what it asserts.
    private Task WaitUntilHeldAsync(string store) => Wait.UntilAsync(async () =>
        await Links(West, Events).GetStatusAsync() is var status
        && (status.Links[0].Error?.Contains($"'{store}'", StringComparison.Ordinal) == true
            || status.Revision == (await Links(East, Events).GetStatusAsync()).Revision));

    private Task WaitUntilProtectedAsync(params string[] groups) => Wait.UntilAsync(async () =>
        (await Node(_sites[West]).Host.Standby.GetStatusAsync()).Groups
            .Count(group => groups.Contains(group.Name) && group.State == CopyState.Copied) == groups.Length);

    private async Task FailOverAsync()
    {
        await StopAsync(_sites[East]);
        Assert.Empty((await Node(_sites[West]).Host.Standby.FailoverAsync()).Unavailable);
    }

    private async Task StartPairAsync(params string[] excluded)
    {
        await Task.WhenAll(StartSiteAsync(East), StartSiteAsync(West));
        await ReadyAsync(_sites[East], _sites[West]);
        await Node(_sites[West]).Host.Standby.CreateAsync(new(new([Address(East)])) { Exclude = excluded });
        await WaitUntilProtectedAsync([.. new[] { Orders, Events }.Except(excluded)]);
    }

    private async Task StartSiteAsync(int site)
    {
        _sites[site] = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1 "
            + $"Host:WriteTimeout=00:01:00 Host:ReadTimeout=00:01:00 {_settings}",
            (services, section) => services
                .Configure<ReplicationNodeOptions>(options => options.Host.HoldUpgrade = _holdsUpgrade)
                .AddReplicationNode(section).AddKeyValueStore(Orders).AddReplicatedLog(Events));
        await _sites[site].StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
    }

    private sealed class Relay : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly OutboxRelay _relay;
        private readonly Task _running;

        public Relay(PartitionedStore store, IReplicatedLog log, ILogger? logger = null, TimeProvider? time = null)
        {
            _relay = new(log, logger, time);
            _running = _relay.RunAsync(store, _stop.Token);
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _running);
            _relay.Dispose();
            _stop.Dispose();
        }
    }
}
