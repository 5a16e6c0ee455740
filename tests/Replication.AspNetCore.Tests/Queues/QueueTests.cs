using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Patterns.Queues;

namespace Replication.AspNetCore.Tests.Queues;

[Collection(nameof(SharedCluster))]
public sealed class QueueTests(SharedCluster.Nodes cluster) : QueueTestBase
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_message_commits_with_its_transaction_and_reaches_a_waiting_handler(bool remote)
    {
        Data = await cluster.ResetAsync(remote);
        Consume(queue: new(await cluster.ResetAsync(!remote), "work/"));
        await Counts.AddAsync("taken", 1);

        await Data.TransactAsync(tx =>
        {
            tx.Enqueue(Work, "aborted");
            return Task.FromResult(tx.Abort());
        });
        JsonTransactionResult refused = await WriteAsync(tx =>
        {
            tx.Enqueue(Work, "refused");
            tx.Add(Counts, "taken", 2);
        });
        await WriteAsync(tx =>
        {
            tx.Enqueue(Work, "committed");
            tx.Add(Counts, "new", 2);
        });
        await Work.EnqueueAsync("alone");

        await DrainedAsync();
        Assert.Equal(JsonWriteStatus.AlreadyExists, refused.Status);
        Assert.Equal(["alone", "committed"], Seen.Order());
        Assert.Empty(Log.Problems);
    }

    [Fact]
    public async Task An_id_exists_once_and_can_be_canceled_or_replaced()
    {
        Data = await cluster.ResetAsync(remote: true);
        Assert.True(await Work.EnqueueAsync("first", "a", Waiting.Hour));
        Assert.False(await Work.EnqueueAsync("second", "a"));
        Assert.Equal(JsonWriteStatus.AlreadyExists, (await WriteAsync(tx => tx.Enqueue(Work, "third", "a"))).Status);
        await Work.EnqueueAsync("canceled", "b");
        await Work.EnqueueAsync("canceled too", "{c}/ü'");
        Assert.Equal(3, (await KeysAsync()).Split("Waiting:").Length - 1);
        Assert.Empty(await Data.EnumerateJsonAsync<int>("").ToArrayAsync());

        Assert.True(await Work.CancelAsync("b"));
        Assert.False(await Work.CancelAsync("b"));
        await WriteAsync(tx =>
        {
            tx.Cancel(Work, "{c}/ü'");
            tx.Cancel(Work, "absent");
            tx.Enqueue(Work, "never", "d");
            tx.Cancel(Work, "d");
            tx.Cancel(Work, "a");
            tx.Enqueue(Work, "replaced", "a");
        });

        Assert.Equal("Message:a Waiting:a", await KeysAsync());
        Consume();
        await DrainedAsync();
        Assert.Equal(["replaced"], Seen);
    }

    [Fact]
    public async Task Bad_arguments_are_refused_before_any_effect()
    {
        Data = await cluster.ResetAsync(remote: false);
        using ReplicationClient client = Client(1);
        Assert.Contains("'a/b'", Assert.Throws<ArgumentException>(() => new JsonQueue<int>(Data, "a/b")).Message);
        foreach (Func<Task> call in (Func<Task>[])
        [
            () => Work.EnqueueAsync(null!), () => Work.EnqueueAsync("x", ""), () => Work.EnqueueAsync("x", "\ud800"),
            () => Work.EnqueueAsync("x", new string('a', 1025)), () => Work.EnqueueAsync(new string('a', 1 << 20)),
            () => Work.EnqueueAsync("x", delay: Timeout.InfiniteTimeSpan),
            () => Work.EnqueueAsync("x", delay: TimeSpan.MaxValue),
            () => Work.ConsumeAsync(NoteAsync, new() { MaxRetries = 10_000 }),
            () => WriteAsync(tx => tx.Complete(new QueueMessage<string> { Id = "a", Value = "x" })),
            () => WriteAsync(tx => tx.Enqueue(new JsonQueue<int>(client.KeyValueStore("other"), "work"), 1)),
        ])
        {
            await Assert.ThrowsAnyAsync<ArgumentException>(call);
        }

        await Assert.ThrowsAsync<InvalidOperationException>(() => Data.TransactAsync(async tx =>
        {
            await Work.EnqueueAsync("past the transaction");
            return tx.Commit();
        }));
        Assert.Equal("", await KeysAsync());
    }

    [Fact]
    public async Task Instances_share_a_backlog_with_few_commits_and_handle_each_message_once()
    {
        Data = await cluster.ResetAsync(remote: true);
        string[] all = Numbers(DueWindow.Capacity + 500);
        await EnqueueAsync(all[..2200]);
        ConcurrentDictionary<int, bool> busy = [];
        TaskCompletionSource allBusy = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ObservedStore observed = new(Data);

        foreach (int instance in Enumerable.Range(0, 3))
        {
            Consume(
                async (message, token) =>
                {
                    _ = busy.TryAdd(instance, true) && busy.Count == 3 && allBusy.TrySetResult();
                    await allBusy.Task.WaitAsync(token);
                    Seen.Enqueue(message.Value);
                },
                queue: new(observed, "work"));
        }

        await EnqueueAsync(all[2200..]);
        await UntilAsync(() => Seen.Count >= all.Length);
        await DrainedAsync();
        Assert.Equal(all.Order(), Seen.Order());
        Assert.InRange(observed.Commits, 1, all.Length);
    }

    [Fact]
    public async Task A_failing_message_is_retried_with_backoff_and_then_kept_until_it_is_retried_or_deleted()
    {
        Data = await cluster.ResetAsync(remote: true);
        await Work.EnqueueAsync("fails", "a");
        await new JsonQueue<int>(Data, "work").EnqueueAsync(7, "b");
        await Work.EnqueueAsync("overwritten", "c");
        await Data.PutStringAsync("_queues/work/v1/msg/{c}", "text");
        ConcurrentQueue<QueueMessage<string>> attempts = [];
        bool isFixed = false;

        Consume(
            (message, token) =>
            {
                attempts.Enqueue(message);
                return isFixed ? NoteAsync(message, token) : throw new OperationCanceledException("Bad \ud800.");
            },
            options => (options.MaxRetries, options.RetryDelay) = (2, TimeSpan.FromMilliseconds(100)));

        DeadMessage[] dead = await ForAsync(() => Work.ListDeadAsync().ToArrayAsync().AsTask(), all => all.Length == 3);
        Assert.Equal(["a \"fails\" 3", "b 7 3", "c text 1"], dead.Select(m => $"{m.Id} {m.Json} {m.Attempts}"));
        Assert.StartsWith("OperationCanceledException: Bad", dead[0].Error);
        Assert.Contains("is not JSON for String", dead[1].Error);
        Assert.Equal([1, 2, 3], attempts.Select(message => message.Attempt));
        Assert.True(attempts.Last().DueAt - attempts.ElementAt(1).DueAt >= TimeSpan.FromMilliseconds(100));
        Assert.False(await Work.EnqueueAsync("again", "a"));
        await UntilAsync(() => (Log.With(3780).Length, Log.With(3781).Length) == (4, 3));

        isFixed = true;
        await Assert.ThrowsAsync<ReplicationException>(() => Work.RetryDeadAsync("c"));
        await Work.EnqueueAsync("later", "d", Waiting.Hour);
        Assert.False(await Work.RetryDeadAsync("d"));
        Assert.True(await Work.RetryDeadAsync("a"));
        await Task.WhenAll(Work.CancelAsync("b"), Work.CancelAsync("c"), Work.CancelAsync("d"));
        await DrainedAsync();
        Assert.Equal((1, "fails"), (attempts.Last().Attempt, Assert.Single(Seen)));
    }

    [Fact]
    public async Task A_transaction_completes_its_message_once_and_can_enqueue_the_same_id_again()
    {
        Data = await cluster.ResetAsync(remote: true);
        await Work.EnqueueAsync("throws");
        await Work.EnqueueAsync("3", "timer");

        Consume(async (message, _) =>
        {
            await WriteAsync(tx =>
            {
                tx.Increment($"counts/{message.Value}");
                tx.Complete(message);
                if (int.TryParse(message.Value, out int left) && left > 1)
                {
                    tx.Enqueue(Work, $"{left - 1}", "timer");
                }
            });
            Seen.Enqueue((await Record.ExceptionAsync(() => CountAsync(message)))!.GetType().Name);
            ArgumentOutOfRangeException.ThrowIfEqual(message.Value, "throws");
        });

        await UntilAsync(() => Seen.Count == 4);
        await DrainedAsync();
        Assert.Equal("1=1 2=1 3=1 throws=1", await CountsAsync());
        Assert.All(Seen, error => Assert.Equal(nameof(LockLostException), error));
    }

    [Fact]
    public async Task A_refused_transaction_fails_the_attempt_unless_the_handler_goes_on()
    {
        Data = await cluster.ResetAsync(remote: true);
        string[] values = ["ignores", "recovers", "aborts"];
        await Task.WhenAll(values.Select(value => Work.EnqueueAsync(value, value)));

        Consume(
            async (message, token) =>
            {
                await Counts.TransactAsync(
                    tx =>
                    {
                        tx.Replace(Counts, "absent", 1);
                        tx.Complete(message);
                        return Task.FromResult(message.Value == "aborts" ? tx.Abort("No.") : tx.Commit());
                    },
                    token);
                await (message.Value == "recovers" ? CountAsync(message) : Task.CompletedTask);
            },
            options => options.MaxRetries = 1);

        await ForAsync(KeysAsync, keys => keys == "Dead:ignores Message:ignores");
        DeadMessage dead = await Work.ListDeadAsync().SingleAsync();
        Assert.Equal((2, "recovers=1"), (dead.Attempts, await CountsAsync()));
        Assert.Contains("refused with NotFound for 'counts/absent'", dead.Error);
    }

    [Fact]
    public async Task A_message_with_a_renamed_member_is_kept_and_other_changes_of_its_type_are_accepted()
    {
        Data = await cluster.ResetAsync(remote: true);
        (string Id, string Json)[] messages =
        [
            ("added", """{"to":"a"}"""),
            ("removed", """{"to":"r","cents":1,"parts":[],"old":2}"""),
            ("renamed", """{"to":"x","amount":1,"parts":[]}"""),
            ("within", """{"to":"x","cents":1,"parts":[{"to":"y","amount":1,"parts":[]}]}"""),
        ];
        JsonQueue<JsonNode> sender = new(Data, "work");
        await Task.WhenAll(messages.Select(each => sender.EnqueueAsync(JsonNode.Parse(each.Json)!, each.Id)));
        using CancellationTokenSource stop = new();

        Task run = new JsonQueue<Payment>(Data, "work").ConsumeAsync(
            (message, token) => NoteAsync(new() { Id = message.Id, Value = message.Value.To }, token),
            new() { MaxRetries = 0 }, stop.Token);
        await ForAsync(KeysAsync, keys => keys == "Dead:renamed Dead:within Message:renamed Message:within");
        await stop.CancelAsync();
        await run;

        Assert.Equal(["a", "r"], Seen.Order());
        Assert.All(
            await Work.ListDeadAsync().ToArrayAsync(),
            dead => Assert.Matches("no value for .*Cents.*unknown member 'amount'", dead.Error));
    }

    [Fact]
    public async Task The_handler_of_an_inbox_enqueues_in_its_batch()
    {
        Data = await cluster.ResetAsync(remote: true);
        using ReplicationClient client = new(new() { Endpoints = { cluster.Endpoint } });
        await client.CreateStoreAsync("queued-events", GroupKind.ReplicatedLog);
        IReplicatedLog log = client.ReplicatedLog("queued-events");
        await log.AppendBatchAsync([.. Numbers(5).Select(number => new LogMessage(TestCluster.Bytes(number)))]);

        await new Inbox(Data, "sender").ConsumeAsync(
            log,
            (record, tx, _) =>
            {
                tx.Enqueue(Work, record.ReadString());
                tx.Cancel(Work, "last");
                tx.Enqueue(Work, $"last {record.ReadString()}", "last");
                return new(tx.Commit());
            },
            new() { StopAtEnd = true });
        Consume();

        await DrainedAsync();
        Assert.Equal([.. Numbers(5), "last 4"], Seen.Order());
    }

    [Fact]
    public async Task On_a_partitioned_store_a_message_follows_its_transaction_or_its_tag()
    {
        PartitionedStore store = await cluster.CreatePartitionedAsync("queued", 3);
        (JsonQueue<string> queue, JsonCollection<long> counts) = (new(store, "work"), new(store, "counts/"));
        string[] tags = Numbers(12);
        foreach (string tag in tags)
        {
            await queue.EnqueueAsync(tag, $"{{{tag}}}alone");
            await store.TransactAsync(tx =>
            {
                tx.Enqueue(queue, tag);
                tx.Add(counts, $"{{{tag}}}", 0);
                return Task.FromResult(tx.Commit());
            });
        }

        DateTimeOffset later = DateTimeOffset.UtcNow + Waiting.Hour;
        Assert.Equal(24, Assert.Single(await QueueSummary.ListAsync(store, later, default)).Backlog);
        Consume(
            async (message, token) => await store.TransactAsync(
                tx =>
                {
                    tx.Complete(message);
                    tx.Increment($"counts/{{{message.Value}}}");
                    return Task.FromResult(tx.Commit());
                },
                token),
            options => options.MaxConcurrency = 1, queue);

        await UntilAsync(async () => await QueueSummary.ListAsync(store, DateTimeOffset.UtcNow, default) is []);
        Assert.Equal(tags.Select(_ => 2L), (await counts.GetPageAsync()).Items.Select(item => item.Value));
        Assert.Empty(Log.Problems);
    }

    [Fact]
    public async Task A_hosted_handler_gets_a_scope_and_the_senders_trace()
    {
        Data = await cluster.ResetAsync(remote: true);
        IHost app = Build($"Endpoints:0={cluster.Endpoint}", (services, section) =>
        {
            services.AddReplicationClient(section).AddKeyValueStore("orders");
            JsonQueueBuilder<string> work = services.AddSingleton(Seen).AddJsonQueue<string>("orders", "work");
            work.AddHandler<Tracer>(concurrency: 2);
            Assert.Throws<InvalidOperationException>(() => work.AddHandler<Tracer>());
        });
        await app.StartAsync();

        using Activity request = new Activity("request").Start();
        await app.Services.GetRequiredService<JsonQueue<string>>().EnqueueAsync("x");

        await SeenAsync("disposed");
        await SeenAsync($"{request.TraceId}");
        await app.StopAsync();
        Assert.Equal("", await KeysAsync());
    }

    public sealed record Payment(string To, long Cents, Payment[] Parts, string Note = "");

    private sealed class Tracer(ConcurrentQueue<string> seen) : IQueueHandler<string>, IDisposable
    {
        private bool _isUsed;

        public ValueTask HandleAsync(QueueMessage<string> message, CancellationToken cancellationToken)
        {
            seen.Enqueue($"{Activity.Current?.TraceId}");
            _isUsed = true;
            return default;
        }

        public void Dispose() => seen.Enqueue(_isUsed ? "disposed" : "probed");
    }
}
