using System.Text.RegularExpressions;
using Replication.Patterns.Queues;
using Replication.Patterns.Transfer;
using Replication.Tests.Geo;
using static Replication.Tests.Transfer.ReportFiles;

namespace Replication.Tests.Transfer;

/// <summary>Imports the lost writes of a queue, whose handler adds each message's value to a balance.</summary>
[Trait("Size", "Large")]
public sealed class MessageImportTests : IAsyncLifetime
{
    private readonly Sites _sites = new();
    private Site _east = null!;
    private Site _west = null!;

    public async ValueTask InitializeAsync()
    {
        (_east, _west) = (await _sites.AddAsync("east"), await _sites.AddAsync("west"));
        await _west.FollowAsync(_east);
    }

    public ValueTask DisposeAsync() => _sites.DisposeAsync();

    [Fact]
    public async Task Lost_messages_come_back_with_their_times_and_finished_ones_do_not()
    {
        await QueueOf(_east).EnqueueAsync(1, "later, canceled", TimeSpan.FromHours(1));
        await FailOverAsync();
        await OrderAsync(_east, "handled", 10);
        await QueueOf(_east).EnqueueAsync(0, "without effects");
        await HandleAsync(_east);
        await QueueOf(_east).CancelAsync("later, canceled");
        await OrderAsync(_east, "waiting", 100);
        await QueueOf(_east).EnqueueAsync(1000, "later", TimeSpan.FromHours(1));
        string[] report = await FailBackAsync();

        (ImportSummary summary, string decisions) = await _west.Store.SummarizeAsync(report);

        Assert.Equal((1, ""), (summary.EffectsBroughtBack, decisions));
        Assert.Equal(1, await HandleAsync(_west));
        Assert.Equal(summary with { BroughtBackBefore = summary.BroughtBack }, await SummaryAsync(report));
        Assert.Equal(0, await HandleAsync(_west));
        Assert.Equal(("110", "Message:later Waiting:later"), (await BalanceAsync(), await KeysAsync(_west)));
    }

    // The equal value of the other message must not pass for the effect of the first.
    [Theory]
    [InlineData("", 0)]
    [InlineData("a", 0)]
    [InlineData("b", 2)]
    public async Task An_effect_happens_once_whichever_messages_the_new_primary_has_handled(string handled, int left)
    {
        await QueueOf(_east).EnqueueAsync(1, "a");
        await QueueOf(_east).EnqueueAsync(1, "b");
        await FailOverAsync();
        await HandleAsync(_east, only: "a");
        await ReviveAsync(_east);
        await HandleAsync(_east);
        await HandleAsync(_west, only: handled);
        string[] report = await FailBackAsync();

        ImportSummary summary = await SummaryAsync(report);

        Assert.Equal((0, left), (summary.NeedDecision, summary.EffectsLeftToConsumers));
        await ReviveAsync(_west);
        await HandleAsync(_west);
        await SummaryAsync(report);
        Assert.Equal(("2", ""), (await BalanceAsync(), await KeysAsync(_west)));
    }

    [Fact]
    public async Task An_effect_that_conflicts_with_nothing_is_still_not_repeated_nor_is_the_message_that_it_sent()
    {
        await QueueOf(_east).EnqueueAsync(-5, "sends 5");
        await FailOverAsync();
        await HandleAsync(_east, account: "east");
        await HandleAsync(_west, account: "west");

        ImportSummary summary = await SummaryAsync(await FailBackAsync());

        Assert.Equal(new(0, 0) { EffectsLeftToConsumers = 2 }, summary);
        Assert.Equal(0, await HandleAsync(_west));
        Assert.Equal((null, "5"), (await BalanceAsync("east"), await BalanceAsync("west")));
    }

    [Fact]
    public async Task A_message_follows_its_transaction_if_that_conflicts_or_was_retried()
    {
        await FailOverAsync();
        await OrderAsync(_east, "retried", 1, hasId: false);
        await OrderAsync(_east, "conflicts", 10);
        await QueueOf(_east).EnqueueAsync(100, "same id");
        await HandleAsync(_east);
        await OrderAsync(_west, "retried", 1, hasId: false);
        await _west.Store.PutStringAsync("orders/conflicts", "0");
        await QueueOf(_west).EnqueueAsync(1000, "same id");

        (ImportSummary summary, string decisions) = await _west.Store.SummarizeAsync(await FailBackAsync());

        Assert.Equal(3, summary.EffectsLeftToConsumers);
        Assert.Contains("msg/{conflicts}", decisions, StringComparison.Ordinal);
        Assert.Contains("msg/{same id}", decisions, StringComparison.Ordinal);
        await HandleAsync(_west);
        Assert.Equal("1001", await BalanceAsync());
    }

    [Fact]
    public async Task A_running_handler_waits_for_an_interrupted_import()
    {
        await FailOverAsync();
        await OrderAsync(_east, "a", 1);
        await HandleAsync(_east);
        await OrderAsync(_east, "b", 10);
        string[] report = await FailBackAsync();

        for (int write = 0; write < 3; write++)
        {
            await Assert.ThrowsAsync<IOException>(
                () => _west.Store.ImportAsync(report, new() { Progress = AfterImporting.Crash(1) }));
            await QueueOf(_west).EnqueueAsync(0, "new");
            Assert.Equal(1, await HandleAsync(_west, until: keys => !keys.Contains(":new", StringComparison.Ordinal)));
        }

        Assert.Equal(1, (await SummaryAsync(report)).EffectsBroughtBack);
        Assert.Equal(1, await HandleAsync(_west));
        Assert.Equal("11", await BalanceAsync());
    }

    [Fact]
    public async Task An_imported_effect_is_still_one_when_a_second_failover_loses_it()
    {
        await QueueOf(_east).EnqueueAsync(1, "a");
        await FailOverAsync();
        await HandleAsync(_east, account: "first");
        string[] first = await FailBackAsync();
        (_east, _west) = (_west, _east);
        await FailOverAsync();
        Assert.Equal(1, (await _east.Store.SummarizeAsync(first)).Summary.EffectsBroughtBack);
        await HandleAsync(_west);

        Assert.Equal(1, (await SummaryAsync(await FailBackAsync())).EffectsLeftToConsumers);
        Assert.Equal((null, "1"), (await BalanceAsync("first"), await BalanceAsync()));
    }

    private static JsonQueue<int> QueueOf(Site site) => new(site.Store, "work");

    private static async Task OrderAsync(Site site, string id, int amount, bool hasId = true) =>
        await site.Store.TransactAsync(tx =>
        {
            tx.Add(new JsonCollection<int>(site.Store, "orders/"), id, amount);
            tx.Add(new JsonCollection<int>(site.Store, "invoices/"), id, amount);
            tx.Enqueue(QueueOf(site), amount, hasId ? id : null);
            return Task.FromResult(tx.Commit());
        });

    private static async Task<string> KeysAsync(Site site) => string.Join(
        ' ',
        await site.Store.EnumerateAsync("_queues/").Select(item => QueueKeys.Parse(item.Key.Span)!.Value)
            .Where(key => key.Kind != QueueKeyKind.Owner).Select(key => $"{key.Kind}:{key.Id}").ToArrayAsync());

    private static async Task ReviveAsync(Site site) => await Parallel.ForEachAsync(
        QueueOf(site).ListDeadAsync(), async (message, token) => await QueueOf(site).RetryDeadAsync(message.Id, token));

    /// <summary>Handles the due messages, and returns how many. A negative value sends its opposite. Messages that are
    /// not in a given list fail twice, and are dead.</summary>
    private static async Task<int> HandleAsync(
        Site site, string? only = null, string account = "ada", Func<string, bool>? until = null)
    {
        using CancellationTokenSource stop = new();
        int count = 0;
        QueueHandlerOptions options = new() { MaxConcurrency = 1, MaxRetries = 1, RetryDelay = TimeSpan.Zero };
        Task run = QueueOf(site).ConsumeAsync(HandleOneAsync, options, stop.Token);
        await ForAsync(() => KeysAsync(site), until ?? (keys => !Regex.IsMatch(keys, "Claim|Waiting:(?!later)")));
        await stop.CancelAsync();
        await run;
        return count;

        async ValueTask HandleOneAsync(QueueMessage<int> message, CancellationToken token)
        {
            Assert.True(only?.Split(' ').Contains(message.Id) != false);
            count++;
            await (message.Value == 0 ? Task.CompletedTask : site.Store.TransactAsync(
                tx =>
                {
                    tx.Complete(message);
                    if (message.Value < 0)
                    {
                        tx.Enqueue(QueueOf(site), -message.Value);
                    }
                    else
                    {
                        tx.Increment($"balances/{account}", message.Value);
                    }

                    return Task.FromResult(tx.Commit());
                },
                token));
        }
    }

    private async Task<string?> BalanceAsync(string account = "ada") =>
        await _west.Store.GetStringAsync($"balances/{account}");

    private async Task<ImportSummary> SummaryAsync(string[] report) =>
        (await _west.Store.SummarizeAsync(report)).Summary;

    private async Task FailOverAsync()
    {
        await _west.CatchUpAsync(_east);
        _east.IsCutOff = true;
        await _west.Links.FailoverAsync(Site.Link);
    }

    private async Task<string[]> FailBackAsync()
    {
        _east.IsCutOff = false;
        await _east.Links.FailbackAsync(Site.Link).WaitAsync(Patience);
        return await ExportAsync(_east.Links);
    }
}
