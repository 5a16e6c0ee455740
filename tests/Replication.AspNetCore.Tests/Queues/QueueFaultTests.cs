using System.Diagnostics;
using Replication.Access;
using Replication.Hosting;
using Replication.Patterns.Queues;

namespace Replication.AspNetCore.Tests.Queues;

/// <summary>Handlers that hang, die or stop, lost responses, wrong clocks and policies. Each test has a node of
/// its own.</summary>
[Trait("Size", "Large")]
public sealed class QueueFaultTests : QueueTestBase
{
    private readonly SkippingClock _nodeClock = new();
    private readonly TaskCompletionSource _gate = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TestCluster _cluster = null!;

    public override async ValueTask DisposeAsync()
    {
        _gate.TrySetResult();
        await base.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    [Theory]
    [InlineData(-60)]
    [InlineData(60)]
    public async Task A_delay_holds_however_far_the_clock_of_an_instance_is_from_the_stores(int minutes)
    {
        _nodeClock.Shift(TimeSpan.FromMinutes(minutes));
        await StartAsync();
        TimeSpan delay = TimeSpan.FromMilliseconds(400);
        await Work.EnqueueAsync("far", "far", TimeSpan.FromDays(3650));
        await Work.EnqueueAsync("later", "later", TimeSpan.FromMinutes(30));
        Stopwatch clock = Stopwatch.StartNew();
        Consume((message, _) =>
        {
            Seen.Enqueue(clock.Elapsed >= delay ? message.Value : "early");
            return default;
        });

        await Work.EnqueueAsync("alone", delay: delay);
        await EnqueueAsync(["in a transaction"], delay);

        await UntilAsync(() => Seen.Count >= 2);
        Assert.Equal(["alone", "in a transaction"], Seen.Order());
    }

    [Fact]
    public async Task An_idle_queue_makes_no_call_and_a_delivery_reads_no_delayed_messages()
    {
        await StartAsync();
        await EnqueueAsync(Numbers(3 * DueWindow.Capacity), Waiting.Hour);
        ObservedStore observed = new(Data);
        Consume(queue: new(observed, "work"));
        await EnqueueAsync(Numbers(100));
        await UntilAsync(() => Seen.Count == 100);
        await UntilAsync(async () => await Data.CountAsync("_queues/work/v1/owner/") == 0);

        // The end of its own lease is the last thing to which it responds.
        await UntilAsync(async () =>
        {
            int calls = observed.Calls;
            await Task.Delay(1500);
            return observed.Calls == calls;
        });
        Assert.InRange(observed.KeysRead, 1, DueWindow.Capacity);
        await Work.EnqueueAsync("after a pause");
        await SeenAsync("after a pause");
    }

    [Fact]
    public async Task A_handler_that_hangs_delays_no_other_message_and_fails_at_its_timeout()
    {
        await StartAsync();
        await Work.EnqueueAsync("hangs", "hangs");
        Consume(
            (message, token) => message.Value == "hangs" ? new(_gate.Task) : NoteAsync(message, token),
            options => (options.MaxConcurrency, options.MaxRetries, options.HandlerTimeout) =
                (1, 0, TimeSpan.FromMilliseconds(50)));
        await EnqueueAsync(Numbers(3));

        await ForAsync(KeysAsync, keys => keys == "Dead:hangs Message:hangs");
        Assert.Contains("HandlerTimeout", (await Work.ListDeadAsync().SingleAsync()).Error);
        Assert.NotEmpty(Log.With(3783));
    }

    [Fact]
    public async Task A_handler_keeps_its_message_beyond_the_claim_timeout_while_others_pass_it()
    {
        await StartAsync();
        await Work.EnqueueAsync("slow");
        foreach (int _ in Enumerable.Range(0, 2))
        {
            Consume(HoldFirstAsync, options => options.ClaimTimeout = TimeSpan.FromSeconds(2));
        }

        await SeenAsync("slow 1");
        await Work.EnqueueAsync("quick");
        await SeenAsync("quick");
        await Task.Delay(3000);

        // A starved process may really lose its lease. Its handler then hears of it.
        Assert.True(Seen.Count == 2 || Seen.Contains("interrupted"), string.Join(", ", Seen));
        _gate.SetResult();
        await DrainedAsync();

        async ValueTask HoldFirstAsync(QueueMessage<string> message, CancellationToken token)
        {
            using CancellationTokenRegistration note = token.Register(() => Seen.Enqueue("interrupted"));
            Seen.Enqueue(message.Value == "slow" ? $"slow {message.Attempt}" : message.Value);
            await (message.Value == "slow" ? _gate.Task.WaitAsync(token) : Task.CompletedTask);
        }
    }

    [Theory]
    [InlineData("expires", "x=1")]
    [InlineData("is canceled", "")]
    [InlineData("is replaced", "y=1")]
    public async Task A_handler_cannot_complete_a_message_whose_claim(string fate, string counts)
    {
        await StartAsync();
        await Work.EnqueueAsync("x", "id");
        TaskCompletionSource firstEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Consume(async (message, _) =>
        {
            bool isFirst = message is { Value: "x", Attempt: 1 };
            Seen.Enqueue(isFirst ? "first" : "second");
            await (isFirst ? _gate.Task : firstEnded.Task);
            Seen.Enqueue((await Record.ExceptionAsync(() => CountAsync(message)))?.Message ?? "counted");
            firstEnded.TrySetResult();
        });
        await SeenAsync("first");

        await (fate == "expires" ? ExpireOwnersAsync() : Work.CancelAsync("id"));
        await (fate == "is replaced" ? Work.EnqueueAsync("y", "id") : Task.CompletedTask);
        await (counts == "" ? Task.CompletedTask : SeenAsync("second"));
        _gate.SetResult();

        await firstEnded.Task.WaitAsync(Patience);
        await DrainedAsync();
        Assert.Single(Seen, text => text.StartsWith("The handler no longer has its message", StringComparison.Ordinal));
        Assert.Equal(counts, await CountsAsync());
    }

    [Fact]
    public async Task A_message_that_kills_its_instances_uses_up_its_retries()
    {
        await StartAsync();
        await Work.EnqueueAsync("poison", "poison");
        Consume(
            async (message, _) =>
            {
                Seen.Enqueue($"{message.Attempt}");
                await ExpireOwnersAsync();
                await UntilAsync(async () => !(await KeysAsync()).Contains("Claim") || Seen.Count > message.Attempt);
            },
            options => options.MaxRetries = 1);

        await ForAsync(KeysAsync, keys => keys == "Dead:poison Message:poison");
        Assert.Equal(["1", "2"], Seen);
        Assert.Contains("stopped or lost contact", (await Work.ListDeadAsync().SingleAsync()).Error);
    }

    [Fact]
    public async Task A_new_instance_frees_the_claims_of_one_that_died_before_it_started()
    {
        await StartAsync();
        await Work.EnqueueAsync("x", "id");
        KeyValueItem marker = await Data.EnumerateAsync("_queues/work/v1/wait/").SingleAsync();
        await Data.CommitAsync(new KeyValueTransaction()
            .Then(TxnOperation.Delete(marker.Key), TxnOperation.Put("_queues/work/v1/claim/{id}", "gone/1")));

        Consume();

        await DrainedAsync();
        Assert.Equal(["x"], Seen);
    }

    [Fact]
    public async Task A_stop_gives_running_messages_back_at_once_and_counts_no_attempt()
    {
        await StartAsync();
        await Work.EnqueueAsync("x", "id");
        Instance first = Consume(
            async (message, token) =>
            {
                Seen.Enqueue($"first {message.Attempt}");
                await Task.Delay(Timeout.Infinite, token);
            },
            options => options.MaxRetries = 0);
        await SeenAsync("first 1");

        await first.StopAsync();

        Assert.Equal(("Message:id Waiting:id", 2), (await KeysAsync(), await Data.CountAsync("_queues/")));
        Consume((message, _) => NoteAsync(new() { Id = "", Value = $"second {message.Attempt}" }, default));
        await SeenAsync("second 1");
        Assert.Empty(Log.Problems);
    }

    [Fact]
    public async Task A_cancel_that_commits_just_before_the_claim_wins()
    {
        await StartAsync();
        await Work.EnqueueAsync("canceled", "a");
        await Work.EnqueueAsync("kept", "b");
        await Work.EnqueueAsync("postponed", "c");
        ObservedStore observed = new(Data)
        {
            OnClaim = async send =>
            {
                await Task.WhenAll(Work.CancelAsync("a"), Work.CancelAsync("c"));
                await Work.EnqueueAsync("postponed", "c", Waiting.Hour);
                return await send();
            },
        };

        Consume(queue: new(observed, "work"));

        await ForAsync(KeysAsync, keys => keys == "Message:c Waiting:c");
        Assert.Equal(["kept"], Seen);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_claim_with_an_unknown_outcome_strands_no_message(bool hasCommitted)
    {
        await StartAsync();
        await EnqueueAsync(Numbers(3));
        ObservedStore observed = new(Data);
        observed.OnClaim = async lost =>
        {
            // Otherwise it arrives late, just before the next claim.
            await (hasCommitted ? lost() : Task.CompletedTask);
            observed.OnClaim = async next =>
            {
                await (hasCommitted ? Task.CompletedTask : lost());
                return await next();
            };
            return new() { Outcome = WriteOutcome.Indeterminate };
        };

        // A message that waited for the end of the lease would be dead.
        Consume(configure: options => options.MaxRetries = 0, queue: new(observed, "work"));

        await ForAsync(KeysAsync, keys => !keys.Contains("Claim") && !keys.Contains("Waiting"));
        Assert.Equal(Numbers(3), Seen.Order());
    }

    [Fact]
    public async Task Messages_at_the_stores_limits_are_claimed_and_retried()
    {
        await StartAsync(options => options.KeyValue.BatchOperationsMax = 12);
        string[] large = [.. Numbers(5).Select(number => number.PadRight((1 << 20) - 47))];
        await Assert.ThrowsAsync<ArgumentException>(() => Work.EnqueueAsync($"{large[0]} "));
        await Task.WhenAll(large.Concat(Numbers(20)).Select(value => Work.EnqueueAsync(value)));

        Consume((message, token) => message.Attempt == 1 ? throw new IOException() : NoteAsync(message, token));

        await DrainedAsync();
        Assert.Equal(25, Seen.Count);
    }

    [Fact]
    public async Task A_handler_continues_after_an_outage_of_the_cluster()
    {
        await StartAsync();
        Consume(async (message, _) =>
        {
            Seen.Enqueue(message.Value);
            await _gate.Task;
        });
        await Work.EnqueueAsync("before");
        await SeenAsync("before");

        await _cluster.StopNodeAsync(_cluster[1]);
        _gate.SetResult();
        await _cluster.StartNodeAsync(1);
        await RetryAsync(() => Work.EnqueueAsync("after", "after"), error => error is ReplicationException);

        await DrainedAsync();
        Assert.Equal(["before", "after"], Seen.Distinct());
    }

    [Fact]
    public async Task A_sender_needs_only_to_write_the_queue_and_a_handler_also_to_read_it()
    {
        await StartAsync();
        await using AccessController access = new(AccessPolicy.Parse("""
            version: 1
            principals: {sender: [{subject: sender}], worker: [{subject: worker}]}
            rules:
              - {principals: [sender], stores: [kv], prefixes: [_queues/work/], allow: [write]}
              - {principals: [worker], stores: [kv], prefixes: [_queues/work/], allow: [read, write]}
            """));

        await As("sender").EnqueueAsync("sent", delay: TimeSpan.FromMilliseconds(1));
        await Assert.ThrowsAsync<AccessDeniedException>(() => As("nobody").EnqueueAsync("denied"));
        await Assert.ThrowsAsync<AccessDeniedException>(() => Consume(queue: As("sender")).Run.WaitAsync(Patience));
        Consume(queue: As("worker"));

        await DrainedAsync();
        Assert.Equal(["sent"], Seen);

        JsonQueue<string> As(string subject) =>
            new(new AuthorizedStore(_cluster[1].KeyValueStore("kv"), access, new() { Subject = subject }), "work");
    }

    private async Task StartAsync(Action<ReplicaHostOptions>? configure = null)
    {
        _cluster = new(TestCluster.OnLoopback(1)) { Id = Guid.NewGuid(), Time = _nodeClock, Configure = configure };
        await _cluster.StartAllAsync();
        Data = _cluster.Client.KeyValueStore("kv");
        await Data.CountAsync("");
    }
}
