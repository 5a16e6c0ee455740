using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Replication.Hosting;
using Replication.Log;
using Replication.Patterns.Collections;

namespace Replication.AspNetCore.Tests;

public sealed class OutboxTests : Applications
{
    private const string Timeouts = "Host:WriteTimeout=00:01:00 Host:ReadTimeout=00:01:00";
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task Only_committed_writes_have_events_and_these_keep_their_order()
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) =
            await OpenAsync("Host:KeyValue:BatchOperationsMax=8");
        string etag = (await numbers.AddAsync("a", 0, Events(0))).Item!.ETag;
        await Task.WhenAll(Enumerable.Range(0, 10).Select(_ =>
            numbers.UpdateAsync("a", number => number + 2, number => Events(number - 1, number))));
        await numbers.AddAsync("a", 0, Events(-1));
        await numbers.ReplaceAsync("a", 0, etag, Events(-1));
        await numbers.DeleteAsync("a", "*", Events(21));
        Assert.Empty(await store.EnumerateJsonAsync<int>().ToListAsync());

        await MoveAsync(store, log);

        Assert.Equal(Enumerable.Range(0, 22), await ValuesAsync(log));
        Assert.Equal(0, await store.CountAsync(KeyRange.All));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public async Task A_paused_relay_appends_nothing_after_its_successor(int foreignAppends)
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        await numbers.AddAsync("a", 0, Events(1));
        int reads = 0;
        Hooked paused = new(store, async () =>
        {
            if (++reads <= foreignAppends)
            {
                await log.AppendJsonAsync(0);
            }
            else if (reads == foreignAppends + 1)
            {
                _time.Advance(TimeSpan.FromSeconds(10));
                await numbers.AddAsync("b", 0, Events(2));
                await MoveAsync(store, log);
            }
        });

        Exception? error = await Record.ExceptionAsync(() => MoveAsync(paused, log));

        Assert.True(error is null or WriteFailedException { Reason: RejectReason.SessionExpired }, $"{error}");
        Assert.Equal([1, 2], (await ValuesAsync(log)).Skip(foreignAppends));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public async Task A_relay_that_resumes_as_its_lock_ends_appends_nothing_after_its_successor(int foreignAppends)
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        await numbers.AddAsync("a", 0, Events(1));
        LockHandle held = await new RelayLock(store, log.Name).AcquireAsync(default);
        int reads = 0;
        Hooked paused = new(store, async () =>
        {
            if (++reads <= foreignAppends)
            {
                await log.AppendJsonAsync(0);
            }
            else if (reads == foreignAppends + 1)
            {
                _time.Advance(held.Lease.Ttl);
                await using LockHandle next = await new RelayLock(store, log.Name).AcquireAsync(default);
                await numbers.AddAsync("b", 0, Events(2));
                await MoveAsync(store, log);
            }
        });

        Exception? error = await Record.ExceptionAsync(() => MoveAsync(paused, log, held));

        // On a slow machine, the relay may have given up before its pause.
        Assert.True(error is null or WriteFailedException { Reason: RejectReason.SessionExpired }, $"{error}");
        Assert.Equal(reads > foreignAppends ? [1, 2] : [], (await ValuesAsync(log)).Skip(foreignAppends));
    }

    [Fact]
    public async Task A_relay_whose_lock_could_end_before_its_session_does_not_append_among_other_writers()
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        await numbers.AddAsync("a", 0, Events(1));

        // A slow acquisition needs a keep-alive itself.
        int delay = 0;
        InterceptedStore unrenewed = new(store) { AfterKeepAlive = token => Task.Delay(delay, token) };
        await using LockHandle held = await unrenewed.AcquireLockAsync("relay", TimeSpan.FromSeconds(2));
        delay = Timeout.Infinite;
        await UntilAsync(() => held.Lease.Remaining < TimeSpan.FromSeconds(1));

        await MoveAsync(new Hooked(store, () => log.AppendJsonAsync(0)), log, held);

        Assert.DoesNotContain(1, await ValuesAsync(log));
    }

    [Fact]
    public async Task A_hosted_relay_has_a_short_lease_unless_it_keeps_losing_it()
    {
        using LoggedEvents logged = new();
        IHost app = Build(Timeouts, (services, section) => services.UseIsolatedReplicationNode(_time)
            .AddSingleton<Microsoft.Extensions.Logging.ILoggerProvider>(logged)
            .AddJsonCollection<int>("orders", "n/", outbox: "events")
            .AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events"));
        await app.StartAsync();
        for (int turn = 1; turn <= 3; turn++)
        {
            await UntilAsync(() => logged.With(3793).Length >= turn);
            _time.Advance(TimeSpan.FromSeconds(3));
        }

        await UntilAsync(() => logged.With(3793)[^1].EndsWith("15 s."));
        await app.Services.GetRequiredService<JsonCollection<int>>().AddAsync("a", 0, Events(1));

        await UntilAsync(async () => await ValuesAsync(app.Services.GetRequiredService<IReplicatedLog>()) is [1, ..]);
        Assert.EndsWith(" 3 s.", logged.With(3793)[0]);
        Assert.Equal(1, await Store(app).CountAsync("_locks/job:outbox:events/"));
    }

    [Fact]
    public async Task Other_writers_of_the_log_do_not_starve_the_relay()
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        await numbers.AddAsync("a", 0, Events(1));

        await MoveAsync(new Hooked(store, () => log.AppendJsonAsync(0)), log);

        Assert.Single(await ValuesAsync(log), 1);
    }

    [Fact]
    public async Task An_event_keeps_its_id_when_a_relay_dies_before_deleting_it()
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        await numbers.AddAsync("a", 0, Events(1, 1));

        await Assert.ThrowsAsync<ObjectDisposedException>(() => MoveAsync(new DiesAtCommit(store), log));
        await MoveAsync(store, log);

        string[] ids = await log.ReadAsync(1).Select(record => record.Headers[OutboxEvent.IdHeader]).ToArrayAsync();
        Assert.Equal(ids[..2], ids[2..]);
        Assert.NotEqual(ids[0], ids[1]);
    }

    [Fact]
    public async Task An_event_continues_the_trace_of_its_write()
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        using Activity request = new("request");
        request.Start();
        await numbers.AddAsync("a", 0, Events(1));
        request.Stop();

        await MoveAsync(store, log);

        Assert.Equal(request.Id, (await log.ReadAsync(1).SingleAsync()).Headers["traceparent"]);
    }

    [Fact]
    public async Task Large_events_are_delivered_or_refused_with_their_write()
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        OutboxEvent large = OutboxEvent.Create("t", new string('x', 700_000));
        await Assert.ThrowsAsync<ArgumentException>(
            () => numbers.AddAsync("a", 0, [OutboxEvent.Create("t", new string('x', 1 << 20))]));
        await Assert.ThrowsAsync<ArgumentException>(
            () => numbers.AddAsync("a", 0, [OutboxEvent.Create(new string('t', LogLimits.MaxHeaderBytes), 0)]));
        await Assert.ThrowsAsync<InvalidOperationException>(
            () => new JsonCollection<int>(store, "n/").AddAsync("a", 0, Events(1)));
        Assert.True((await numbers.AddAsync("a", 0, [large, large])).Succeeded);

        using CancellationTokenSource stop = new();
        Task relay = numbers.RunOutboxRelayAsync(null, stop.Token);
        await Wait.UntilAsync(async () => await store.CountAsync(KeyRange.All) == 1);
        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => relay);
        Assert.Equal(2, (await log.GetInfoAsync()).Count);
    }

    [Fact]
    public async Task An_event_that_cannot_be_published_holds_back_only_its_own_item()
    {
        (IKeyValueStore store, IReplicatedLog roomy, _) = await OpenAsync();
        (_, IReplicatedLog log, _) = await OpenAsync("Host:KeyValue:ValueBytesMax=1000");
        JsonCollection<int> numbers = new(store, "n/") { Outbox = log };
        await store.PutAsync("_outbox/events/junk", "{");
        await store.PutAsync("_outbox/events/junk2", "[]");
        await numbers.AddAsync("a", 0, [.. Events(1), OutboxEvent.Create("t", new string('x', 3000)), .. Events(-1)]);
        await numbers.AddAsync("b", 0, Events(2));
        await numbers.AddAsync("c", 0, [OutboxEvent.Create("t", new string('x', 2000))]);

        using CancellationTokenSource stop = new();
        Task relay = numbers.RunOutboxRelayAsync(null, stop.Token);
        await Wait.UntilAsync(async () => (await log.GetInfoAsync()).Count == 2);
        await numbers.ReplaceAsync("a", 0, "*", Events(-2));
        await numbers.ReplaceAsync("b", 0, "*", Events(3));
        await Wait.UntilAsync(async () => await store.CountAsync(KeyRange.Prefix("_outbox/")) == 6);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => relay);

        Assert.Equal([1, 2, 3], (await ValuesAsync(log)).ToList());
        await MoveAsync(store, roomy);
        Assert.Equal(
            ["n/a 3002", "n/a 2", "n/c 2002", "n/a 2"],
            await roomy.ReadAsync(1).Select(each => $"{each.Headers[OutboxEvent.KeyHeader]} {each.Value.Length}")
                .ToListAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_partitioned_collection_pages_watches_and_relays(bool remote)
    {
        IHost node = Build(
            $"ClusterName=shop NodeId=1 Members:1={Address(1)} Transport:StopGrace=00:00:00.1 {Timeouts}",
            (services, section) => (remote ? services : Add(services))
                .AddReplicationNode(section).AddReplicatedLog("events"));
        await node.StartAsync();
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        await client.CreateStoreAsync("shop", GroupKind.KeyValueStore, new StoreLayout { Partitions = 3 });
        IHost app = node;
        if (remote)
        {
            app = Build(
                $"Endpoints={Address(1)} CallTimeout=00:01:00",
                (services, section) => Add(services).AddReplicationClient(section).AddReplicatedLog("events"));
            await app.StartAsync();
        }

        var numbers = app.Services.GetRequiredService<JsonCollection<int>>();
        string start = (await numbers.WatchAsync().FirstAsync()).ContinuationToken;
        string[] ids = [.. Enumerable.Range(10, 24).Select(i => i < 20 ? $"{i}" : $"{{tag}}{i}")];
        await Task.WhenAll(ids.Select(id => numbers.AddAsync(id, 1, Events(1))));
        await Task.WhenAll(ids.Select(id => numbers.ReplaceAsync(id, 2, "*", Events(2))));

        JsonPage<int> first = await numbers.GetPageAsync(12);
        JsonPage<int> last = await numbers.GetPageAsync(12, first.ContinuationToken);
        Assert.Equal(ids, first.Items.Concat(last.Items).Select(item => item.Id));
        Assert.Null(last.ContinuationToken);
        var changes = await numbers.WatchAsync(start).SelectMany(batch => batch.Changes).Take(48).ToListAsync();
        Assert.All(ids, id => Assert.Equal([1, 2], changes.Where(each => each.Key == id).Select(each => each.Value)));

        PartitionedStore shop = await client.OpenPartitionedStoreAsync("shop");
        await Wait.UntilAsync(async () => await shop.CountAsync(KeyRange.Prefix("_outbox/")) == 0);
        ILookup<string, int> events = await numbers.Outbox!.ReadAsync(1)
            .DistinctBy(record => record.Headers[OutboxEvent.IdHeader])
            .ToLookupAsync(record => record.Headers[OutboxEvent.KeyHeader], record => record.ReadJson<int>());
        Assert.All(ids, id => Assert.Equal([1, 2], events[$"n/{id}"]));
        await app.StopAsync();

        static IServiceCollection Add(IServiceCollection services) =>
            services.AddJsonCollection<int>("shop", "n/", outbox: "events", partitioned: true);
    }

    [Theory]
    [InlineData("typo", null)]
    [InlineData("orders", "typo")]
    public async Task A_wrong_name_fails_the_start(string store, string? log)
    {
        IHost app = Build($"Endpoints={Address(1)}", (services, section) =>
            services.AddJsonCollection<int>(store, "n/", log).AddReplicationClient(section).AddKeyValueStore("orders"));

        Assert.Contains("typo", (await Assert.ThrowsAsync<InvalidOperationException>(() => app.StartAsync())).Message);
    }

    [Fact]
    public void The_stored_formats_are_stable()
    {
        byte[] row = """{"version":1,"headers":{"event-id":"7"},"data":{"a": 1}}"""u8.ToArray();

        LogMessage record = OutboxRows.TryDecode(new() { Value = row })!.Value;

        Assert.Equal(("""{"a": 1}""", "7"), (ValueFormats.Decode(record.Value), record.Headers!["event-id"]));
        Assert.Matches(
            @"^_outbox/a%2Fb/\{0\}/~0{16}/[0-9a-f]{32}/0{8}$",
            ValueFormats.Decode(OutboxRows.PutsOf("orders", "a/b", [row])[0].Key));
        Assert.Equal("9:a:b", new OutboxOrigin("a:b", 9).AddTo(record).Headers!["replication-outbox"]);
        row[Array.IndexOf(row, (byte)'1')]++;
        Assert.Throws<ReplicationException>(() => OutboxRows.TryDecode(new() { Value = row }));
    }

    [Fact]
    public void The_format_of_a_mark_is_stable()
    {
        const string Json =
            """{"version":1,"from":"YQ==","history":5,"position":7,"sentAt":"1970-01-01T00:00:00+00:00"}""";
        SentMark mark =
            new("a"u8.ToArray(), "_outbox/e/{0}/~00000000000000ff/w/0"u8.ToArray(), 5, 7, DateTime.UnixEpoch);

        SentMark read = SentMark.TryDecode(new() { Key = mark.Key, Value = ValueFormats.Encode(Json) })!;

        Assert.Equal("_outbox/!sent/e/{0}/~00000000000000ff/w/0", ValueFormats.Decode(read.Key));
        Assert.Equal((Json, 255), (ValueFormats.Decode(read.Encode()), read.Revision));
        Assert.Equal(mark.Encode(), read.Encode());
    }

    [Fact]
    public async Task The_largest_headers_leave_room_for_the_origin()
    {
        (IKeyValueStore store, IReplicatedLog log, JsonCollection<int> numbers) = await OpenAsync();
        using Activity request = new("request") { TraceStateString = new('s', 150) };
        request.Start();
        string type = new('t', LogLimits.MaxHeaderBytes - OutboxOrigin.MaxBytes - 66);
        await Assert.ThrowsAsync<ArgumentException>(
            () => numbers.AddAsync("a", 0, [OutboxEvent.Create($"{type}t", 0)]));
        await numbers.AddAsync("a", 0, [OutboxEvent.Create(type, 0)]);
        request.Stop();
        long revision = (await store.GetAsync(ValueFormats.Encode("n/a"))).ModRevision;

        await MoveAsync(store, log);

        Assert.Equal($"{revision}:orders", (await log.ReadAsync(1).SingleAsync()).Headers[OutboxOrigin.Header]);
    }

    private static OutboxEvent[] Events(params int[] values) =>
        Array.ConvertAll(values, value => OutboxEvent.Create("number", value));

    private static ValueTask<int[]> ValuesAsync(IReplicatedLog log) =>
        log.ReadAsync(1).Select(record => record.ReadJson<int>()).ToArrayAsync();

    private static async Task MoveAsync(IKeyValueStore store, IReplicatedLog log, LockHandle? held = null)
    {
        using OutboxRelay relay = new(log, null) { Lock = held };
        using CancellationTokenSource limit = new(Patience);
        await relay.MoveBatchAsync(store, limit.Token);
    }

    private async Task<(IKeyValueStore, IReplicatedLog, JsonCollection<int>)> OpenAsync(string settings = "")
    {
        IHost app = Build($"{Timeouts} {settings}", (services, section) => services.UseInMemoryReplicationNode(_time)
            .AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events"));
        await app.StartAsync();
        var log = app.Services.GetRequiredService<IReplicatedLog>();
        await log.SetRetentionAsync(default); // From now on the log has its history id.
        return (Store(app), log, new(Store(app), "n/") { Outbox = log });
    }

    private sealed class Hooked(IKeyValueStore store, Func<Task> afterRead) : DelegatingKeyValueStore(store)
    {
        public override async ValueTask<KeyValuePage> ReadRangeAsync(
            RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken)
        {
            KeyValuePage page = await base.ReadRangeAsync(query, consistency, cancellationToken);
            await (SentMark.IsMark(query.Range.From.Span) ? Task.CompletedTask : afterRead());
            return page;
        }
    }

    private sealed class DiesAtCommit(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public override ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken) =>
            throw new ObjectDisposedException(Name);
    }
}
