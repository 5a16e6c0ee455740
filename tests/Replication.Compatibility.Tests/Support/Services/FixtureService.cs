using Replication.Hosting;

namespace Replication.Compatibility.Tests.Support.Services;

/// <summary>What the release that wrote a service's fixture read back from it.</summary>
/// <param name="Exported">The content when the exports were made.</param>
/// <param name="Content">The final content, which is also that of the last backup in each chain.</param>
/// <param name="Tokens">What clients saved after the first round.</param>
/// <param name="Resumed">What those tokens gave at the end.</param>
internal sealed record ServiceManifest(
    List<string> Exported, List<string> Content, Dictionary<string, string> Tokens, List<string> Resumed)
{
    /// <summary>The file with the master key of the encrypted backups, which protects nothing else.</summary>
    public const string KeyFileName = "backup-keys.txt";
}

internal sealed record Order(string Customer, string? Coupon, int Quantity);

/// <summary>An application of release 0.5: collections with indexes, an outbox and an inbox, and large records.
/// </summary>
internal sealed class FixtureService(ReplicaHost host)
{
    public const int Rounds = 3;

    /// <summary>How many orders, events and carts a round writes.</summary>
    public const int WritesPerRound = 3;

    private readonly Inbox _inbox = new(host.OpenStore("orders"), "totals");

    public JsonCollection<Order> Orders { get; } =
        new JsonCollection<Order>(host.OpenStore("orders"), "orders/") { Outbox = host.OpenLog("events") }
            .WithIndex("by-customer", order => order.Customer, order => order.Quantity)
            .WithUniqueIndex("coupon", order => order.Coupon, ignoreCase: true);

    public JsonCollection<int> Totals { get; } = new(host.OpenStore("orders"), "totals/");

    public IReplicatedLog Events { get; } = host.OpenLog("events");

    public static async Task CreateGroupsAsync(ReplicaHost host, int replicas)
    {
        await host.CreateStoreAsync("orders");
        await host.CreateStoreAsync("events", GroupKind.ReplicatedLog);
        await host.CreateStoreAsync("files", GroupKind.ReplicatedLog);
        StoreLayout partitioned = new() { Replicas = replicas, Partitions = 2 };
        await host.CreateStoreAsync("carts", GroupKind.KeyValueStore, partitioned);
    }

    /// <summary>Adds data, and changes order "1-a". Rounds count from 1.</summary>
    public async Task WriteAsync(int round)
    {
        Order first = new("ada", $"Größe{round}", round), second = new("bob", null, 10 - round);
        Require(await Orders.AddAsync($"{round}-a", first, Event(first)));
        Require(await Orders.WithExpiry(FixtureNodes.Date.AddYears(70)).AddAsync($"{round}-b", second, Event(second)));
        Require(await Orders.UpdateAsync("1-a", order => order with { Quantity = order.Quantity + 1 }, Event));
        JsonCollection<int> carts = await OpenCartsAsync();
        foreach (string tag in (string[])["{order-7}", "{users/ada}", "{users/bob}"])
        {
            Require(await carts.AddAsync($"{tag}{round}", round));
        }

        // A record of this size goes to a payload file.
        byte[] file = [.. Enumerable.Repeat((byte)round, 300 << 10)];
        (await host.OpenLog("files").AppendAsync(file)).EnsureCommitted();
        await FixtureWrites.WriteAsync(host.OpenStore("kv"), "kv", round);
        await FixtureWrites.WriteAsync(host.OpenLog("log"), "log", round);

        static OutboxEvent[] Event(Order order) => [OutboxEvent.Create("changed", order)];
    }

    /// <summary>Runs the relay until the outbox is empty, and waits until its lock is free.</summary>
    public async Task RelayAsync()
    {
        using CancellationTokenSource stop = new();
        Task relay = Orders.RunOutboxRelayAsync(cancellationToken: stop.Token);
        await Wait.UntilAsync(async () => await CountKeysAsync("_outbox/") == 0);
        await stop.CancelAsync();
        await relay.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Wait.UntilAsync(async () => await CountKeysAsync("_locks/") == 0);
    }

    /// <summary>Runs the consumer to the end of the events.</summary>
    public async Task ConsumeAsync()
    {
        using CancellationTokenSource limit = new(FixtureNodes.Patience);
        await _inbox.CreateConsumer(Events, new() { StopAtEnd = true })
            .RunAsync(async (record, _) => await HandleAsync(record), limit.Token);
    }

    /// <summary>Counts an event in the total "events", unless the inbox has it.</summary>
    public Task<JsonTransactionResult> HandleAsync(LogRecord record) => _inbox.TransactAsync(record, async tx =>
    {
        tx.Upsert(Totals, "events", ((await tx.GetAsync(Totals, "events"))?.Value ?? 0) + 1);
        return tx.Commit();
    });

    public ValueTask<int> CountKeysAsync(string prefix) => host.OpenStore("orders").EnumerateAsync(prefix).CountAsync();

    /// <summary>Takes one of each kind of text that a client may keep.</summary>
    public async Task<Dictionary<string, string>> SaveTokensAsync()
    {
        JsonCollection<int> carts = await OpenCartsAsync();
        JsonItem<Order> unchanged = (await Orders.GetAsync("1-b"))!;
        return new()
        {
            ["session"] = $"{unchanged.SessionToken}",
            ["etag"] = unchanged.ETag,
            ["stale etag"] = (await Orders.GetAsync("1-a"))!.ETag,
            ["page"] = (await Orders.GetPageAsync(1)).ContinuationToken!,
            ["index page"] = (await Orders.Index("by-customer").GetPageAsync([], pageSize: 1)).ContinuationToken!,
            ["watch"] = (await Orders.WatchAsync().FirstAsync()).ContinuationToken,
            ["partitioned session"] = $"{(await carts.GetPageAsync()).SessionToken}",
            ["partitioned page"] = (await carts.GetPageAsync(1)).ContinuationToken!,
            ["partitioned watch"] = (await carts.WatchAsync().FirstAsync()).ContinuationToken,
            ["cursor"] = $"{await Events.SeekAsync(LogStart.End)}",
        };
    }

    /// <summary>Uses each token of the first round after the last, and lists the results. It changes nothing.</summary>
    public async Task<List<string>> ResumeAsync(Dictionary<string, string> tokens)
    {
        JsonCollection<int> carts = await OpenCartsAsync();
        JsonCollection<Order> session = Orders.WithConsistency(Session("session"));
        return
        [
            $"{(await session.GetAsync("1-b"))!.ETag == tokens["etag"]}",
            $"{(await Orders.ReplaceAsync("1-a", new("eve", null, 0), tokens["stale etag"])).Status}",
            Ids(await Orders.GetPageAsync(100, tokens["page"])),
            Ids(await Orders.Index("by-customer").GetPageAsync([], continuationToken: tokens["index page"])),
            await ChangesAsync(Orders, tokens["watch"]),
            $"{(await carts.WithConsistency(Session("partitioned session")).GetAsync("{order-7}1"))!.Value}",
            Ids(await carts.GetPageAsync(100, tokens["partitioned page"])),
            await ChangesAsync(carts, tokens["partitioned watch"]),
            string.Join(',', await Events.ReadAfterAsync(LogCursor.Parse(tokens["cursor"]))
                .Select(record => record.Position).ToArrayAsync()),
        ];

        ReadConsistency Session(string name) => ReadConsistency.Session(SessionToken.Parse(tokens[name]));

        static string Ids<T>(JsonPage<T> page) => string.Join(',', page.Items.Select(item => item.Id));
    }

    private static void Require<T>(JsonWriteResult<T> result)
    {
        if (!result.Succeeded)
        {
            throw new InvalidOperationException($"A write ended as {result.Status}.");
        }
    }

    // The changes of different partitions have no order.
    private static async Task<string> ChangesAsync<T>(JsonCollection<T> collection, string token)
    {
        using CancellationTokenSource limit = new(FixtureNodes.Patience);
        return string.Join(',', await collection.WatchAsync(token, limit.Token).SelectMany(batch => batch.Changes)
            .Take((Rounds - 1) * WritesPerRound).Select(change => $"{change.Key} {change.ETag}")
            .Order(StringComparer.Ordinal).ToArrayAsync());
    }

    private async Task<JsonCollection<int>> OpenCartsAsync() =>
        new(await host.OpenPartitionedStoreAsync("carts"), "carts/");
}
