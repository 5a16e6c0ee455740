using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using static Replication.AspNetCore.Tests.Kinds.Feature;
using static Replication.AspNetCore.Tests.Kinds.HelperFeatures;

namespace Replication.AspNetCore.Tests.Kinds;

/// <summary>The rows for collections. Each has a collection of its own.</summary>
internal static class CollectionFeatures
{
    private static readonly ReadConsistency Local = ReadConsistency.ConsistentPrefix;

    public static Feature[] All { get; } =
    [
        new("[Collections](collections.md): upsert, delete, reads", at => Add(at, "merge"), UpsertsAsync),
        new("Collections: add, replace, update", at => Add(at, "change"), ChangesAsync),
        new("Collections: counts, listings by id prefix", at => Add(at, "count"), CountsAsync),
        new("Collections: watches", at => Add(at, "watch"), WatchesAsync),
        new("Collections: watches of one item", at => Add(at, "item"), WatchesItemAsync),
        new("Collections: [guards](locks.md#fencing)", at => Add(at, "guard"), GuardsAsync),
        new("Collections: transactions", at => Add(at, "transact"), TransactsAsync),
        new("Collections: expiry", at => Add(at, "expire", expiry: Waiting.Hour), ExpiresAsync),
        new("[Indexes](indexes.md)", at => Add(at, "index").HasIndex<Item>("by-name", item => item.Name), FindsAsync),
        new("Unique indexes", at => AddUnique(at, "unique"), (here, other) => KeepsUniqueAsync(here, other, "unique")),
        new("Unique indexes, with a `{tag}` in the prefix", at => AddUnique(at, "{tagged}"),
            (here, other) => KeepsUniqueAsync(here, other, "{tagged}")),
        new("[Migrations](migrations.md)", AddUpgrade, UpgradesAsync) { IsHosted = true },
        new("[The outbox](collections.md#the-outbox), by its store", at => Add(at, "plain", outbox: "plain"),
            (here, other) => RelaysAsync(here, other, "plain")) { IsHosted = true },
        new("The outbox, by its log", at => Add(at, "events", outbox: "events"),
            (here, other) => RelaysAsync(here, other, "events")) { IsHosted = true, IsAboutLog = true },
        new("The inbox", AddInbox, HandlesOnceAsync) { IsHosted = true },
    ];

    private static string PrefixOf(Service at, string name) => $"app/{at.Id}/{name}/";

    private static JsonCollection<Item> Of(Service at, string name) => at.Get<JsonCollection<Item>>(PrefixOf(at, name));

    private static IServiceCollection Add(Service at, string name, string? outbox = null, TimeSpan? expiry = null) =>
        at.Services.AddJsonCollection<Item>(
            "shop", PrefixOf(at, name), new JsonCollectionOptions { Consistency = Local, ExpiresAfter = expiry },
            outbox);

    private static void AddUnique(Service at, string name) =>
        Add(at, name).HasUniqueIndex<Item>("name", item => item.Name);

    private static Task<string> UpsertsAsync(Service here, Service other) => WriteAndReadAsync(
        here, other,
        async at =>
        {
            await Task.WhenAll(Ids.Select(id => Of(at, "merge").UpsertAsync(id, new(id))));
            await Of(at, "merge").DeleteAsync(Ids[0], "*");
        },
        async () => await Of(here, "merge").GetPageAsync() is var page
            && page.Items.Select(item => item.Id).SequenceEqual(Ids[1..])
            && await Of(here, "merge").GetAsync(Ids[1]) is not null);

    private static Task<string> ChangesAsync(Service here, Service other) => WriteUnlessMergedAsync(
        here, other,
        async at =>
        {
            JsonCollection<Item> items = Of(at, "change");
            await items.ReplaceAsync("a", new("2"), (await items.AddAsync("a", new("1"))).Item!.ETag);
            await items.UpdateAsync("a", item => new(item.Name + "3"));
        },
        async () => (await Of(here, "change").GetAsync("a"))?.Value.Name == "23");

    private static async Task<string> WatchesAsync(Service here, Service other)
    {
        using CancellationTokenSource stop = new(Patience);
        await using var batches = Of(here, "watch").WatchAsync(null, stop.Token).GetAsyncEnumerator(stop.Token);
        if (here.Site.Kind == StoreKind.Federated)
        {
            return await RefusedCallAsync(() => batches.MoveNextAsync().AsTask(), "gateway");
        }

        await batches.MoveNextAsync();
        await Task.WhenAll(Ids.Select(id => Of(other, "watch").UpsertAsync(id, new(id))));
        for (HashSet<string> missing = [.. Ids]; missing.Count > 0 && await batches.MoveNextAsync();)
        {
            missing.ExceptWith(batches.Current.Changes.Select(change => change.Key));
        }

        return Works;
    }

    private static async Task<string> CountsAsync(Service here, Service other)
    {
        JsonCollection<Item> items = Of(here, "count");
        string[] ids = [.. Ids.Select(id => "in/" + id)];
        await Task.WhenAll(ids.Concat(["in", "in0"]).Select(id => Of(other, "count").UpsertAsync(id, new(id))));
        await Of(other, "count").DeleteAsync(ids[0], "*");
        await PassesAsync(async () =>
        {
            JsonPage<Item> first = await items.GetPageByPrefixAsync("in/", 5);
            JsonPage<Item> rest = await items.GetPageByPrefixAsync("in/", 100, first.ContinuationToken);
            Assert.Equal(ids[1..], first.Items.Concat(rest.Items).Select(item => item.Id));
            Assert.Equal(ids.Length - 1, await items.CountAsync("in/"));
            Assert.Equal(ids.Length + 1, await items.CountAsync());
        });
        return Works;
    }

    private static async Task<string> WatchesItemAsync(Service here, Service other)
    {
        using CancellationTokenSource stop = new(Patience);
        Task<JsonChangeBatch<Item>> start = Of(here, "item").WatchItemAsync("a").FirstAsync(stop.Token).AsTask();
        if (here.Site.Kind == StoreKind.Federated)
        {
            return await RefusedCallAsync(() => start, "gateway");
        }

        string token = (await start).ContinuationToken;
        await Of(other, "item").UpsertAsync("ab", new("other"));
        await Of(other, "item").UpsertAsync("a", new("own"));
        JsonChange<Item> change =
            await Of(here, "item").WatchItemAsync("a", token).SelectMany(batch => batch.Changes).FirstAsync(stop.Token);
        Assert.Equal(("a", "own"), (change.Key, change.Value!.Name));
        return Works;
    }

    private static async Task<string> GuardsAsync(Service here, Service other)
    {
        string name = "{g}" + here.Id;
        if (here.Site.Kind == StoreKind.Federated)
        {
            return await RefusedCallAsync(() => here.Shop.TryAcquireLockAsync(name), "gateway");
        }

        Service writer = WriterOf(here, other);
        await using LockHandle held = await writer.Shop.AcquireLockAsync(name);
        JsonCollection<Item> items = Of(writer, "guard").WithGuard(held.Guard);
        await items.UpsertAsync("{g}a", new("held"));
        Assert.True(await held.ReleaseAsync());
        await Assert.ThrowsAsync<LockLostException>(() => items.UpsertAsync("{g}a", new("lost")));
        await Assert.ThrowsAsync<LockLostException>(() => items.DeleteAsync("{g}a", "*"));
        await Assert.ThrowsAsync<LockLostException>(() => items.DeleteAsync("{g}absent", "*"));
        await UntilAsync(async () => (await items.GetAsync("{g}a"))?.Value.Name == "held");
        return here.Site.Kind == StoreKind.ActiveActive ? InEachCluster : writer == here ? Works : OnPrimary;
    }

    private static async Task<string> TransactsAsync(Service here, Service other)
    {
        string cell = await WriteUnlessMergedAsync(
            here, other,
            at => Of(at, "transact").TransactAsync(async transaction =>
            {
                Assert.Null(await transaction.GetAsync(Of(at, "transact"), "{t}a"));
                transaction.Add(Of(at, "transact"), "{t}a", new("a"));
                transaction.Add(Of(at, "transact"), "{t}b", new("b"));
                return transaction.Commit();
            }),
            async () => (await Of(here, "transact").GetPageAsync()).Items.Count == 2);
        return cell != Reads ? cell : here.Site.Kind == StoreKind.Federated ? CallRefused : OnPrimary;
    }

    private static Task<string> ExpiresAsync(Service here, Service other) => WriteAndReadAsync(
        here, other,
        async at =>
        {
            await Of(at, "expire").WithExpiry(TimeSpan.FromSeconds(1)).UpsertAsync("short", new("1"));
            await Of(at, "expire").UpsertAsync("long", new("2"));
            await UntilAsync(async () => await Of(at, "expire").GetAsync("short") is null);
        },
        async () => (await Of(here, "expire").GetPageAsync()).Items is [{ Id: "long" }]);

    private static async Task<string> FindsAsync(Service here, Service other)
    {
        await Task.WhenAll(Ids.Index().Select(each =>
            Of(other, "index").UpsertAsync(each.Item, new(each.Index % 2 == 0 ? "even" : "odd"))));
        await PassesAsync(async () => Assert.Equal(
            Ids.Where((_, index) => index % 2 == 1),
            (await Of(here, "index").Index("by-name").GetPageAsync(["odd"])).Items.Select(item => item.Id)));
        return Works;
    }

    private static async Task<string> KeepsUniqueAsync(Service here, Service other, string name)
    {
        // The index is built in the background, and a copy gets it over its link.
        await PassesAsync(() => Of(here, name).Index("name").GetAsync(["ada"]));
        return await WriteAndReadAsync(
            here, other,
            async at =>
            {
                await Of(at, name).AddAsync("a", new("ada"));
                Assert.Equal(JsonWriteStatus.UniqueViolation, (await Of(at, name).AddAsync("b", new("ada"))).Status);
            },
            async () => (await Of(here, name).Index("name").GetAsync(["ada"]))?.Id == "a");
    }

    private static void AddUpgrade(Service at) => Add(at, "upgrade").Upgrade(
        "rename", json => json["name"] = (string?)json["title"], json => json["title"] = (string?)json["name"]);

    private static async Task<string> UpgradesAsync(Service here, Service other)
    {
        string prefix = PrefixOf(here, "upgrade");
        await Task.WhenAll(Ids.Select(id => other.Shop.PutStringAsync(prefix + id, $$"""{"title":"{{id}}"}""")));
        await PassesAsync(async () =>
            Assert.Equal(Ids, (await Of(here, "upgrade").GetPageAsync()).Items.Select(item => item.Value.Name)));
        if (here.Site.Kind == StoreKind.ActiveActive)
        {
            await RefusedCallAsync(() => Of(here, "upgrade").UpgradeItemsAsync(), "active-active link merges");
            return "No pass";
        }

        foreach (string id in Ids)
        {
            await PassesAsync(async () => Assert.Contains("_upgrades", await other.Shop.GetStringAsync(prefix + id)));
        }

        return WriterOf(here, other) == here ? Works : Reads;
    }

    private static async Task<string> RelaysAsync(Service here, Service other, string log)
    {
        Service writer = await WriteAsync(here, other, at => Task.WhenAll(Ids.Select(async id =>
        {
            await Of(at, log).UpsertAsync(id, new(id), [OutboxEvent.Create("first", 1)]);
            await Of(at, log).UpsertAsync(id, new(id), [OutboxEvent.Create("second", 2)]);
        })));
        PartitionedLog target = writer.LogOf(log);
        await PassesAsync(async () =>
        {
            List<PartitionedRecord> records = await target.ReadAsync().ToListAsync();
            Assert.All(Ids.Select(id => PrefixOf(here, log) + id), key => Assert.Equal(
                [(target.PartitionOf(key), "first"), (target.PartitionOf(key), "second")],
                records.Where(each => each.Record.Headers.GetValueOrDefault(OutboxEvent.KeyHeader) == key)
                    .Select(each => (each.Partition, each.Record.Headers[OutboxEvent.TypeHeader])).Distinct()));
        });
        return writer == here ? Works : OnPrimary;
    }

    // Its effects are outside the merged prefix, because they need a transaction.
    private static void AddInbox(Service at) => at.Services
        .AddJsonCollection<int>("shop", $"counts/{at.Id}/").AddInbox("shop", $"inbox-{at.Id}")
        .AddLogConsumer<Counter>("plain", $"inbox-{at.Id}");

    private static async Task<string> HandlesOnceAsync(Service here, Service other)
    {
        Service writer = WriterOf(here, other);
        Dictionary<string, string> headers = new() { [OutboxEvent.IdHeader] = here.Id, ["count"] = here.Id };
        LogMessage twice = new("1"u8.ToArray(), headers);
        (await writer.Get<IReplicatedLog>("plain").AppendBatchAsync([twice, twice])).EnsureCommitted();

        await writer.SeenAsync($"{here.Id} {JsonWriteStatus.AlreadyHandled}");
        Assert.Equal(1, (await writer.Get<JsonCollection<int>>().GetAsync("{n}" + here.Id))!.Value);
        return here.Site.Kind == StoreKind.ActiveActive ? "Unmerged keys" : writer == here ? Works : OnPrimary;
    }

    private static Task<string> WriteUnlessMergedAsync(
        Service here, Service other, Func<Service, Task> write, Func<Task<bool>> isShown) =>
        here.Site.Kind == StoreKind.ActiveActive
            ? RefusedCallAsync(() => write(here), "active-active link merges")
            : WriteAndReadAsync(here, other, write, isShown);

    internal sealed record Item(string Name);

    private sealed class Counter(Inbox inbox, JsonCollection<int> counts, ConcurrentQueue<string> seen) : ILogHandler
    {
        public async ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
        {
            if (record.Headers.GetValueOrDefault("count") is { } name)
            {
                JsonTransactionResult result = await inbox.TransactAsync(record, "{n}", AddOneAsync, cancellationToken);
                seen.Enqueue($"{name} {result.Status}");
            }

            async Task<JsonTransactionDecision> AddOneAsync(JsonTransaction transaction)
            {
                string id = "{n}" + name;
                transaction.Upsert(counts, id, ((await transaction.GetAsync(counts, id))?.Value ?? 0) + 1);
                return transaction.Commit();
            }
        }
    }
}
