using Microsoft.Extensions.Hosting;
using Replication.Geo;
using Replication.Invoking;

namespace Replication.AspNetCore.Tests.Collections;

[Trait("Size", "Large")]
public sealed class LinkedCollectionTests : Applications
{
    [Fact]
    public async Task An_active_active_prefix_offers_what_can_merge_and_explains_the_rest()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));
        using ReplicationClient client = Client(2);
        await client.Links("orders").CreateActiveActiveAsync(
            new ActiveActiveLink("global", new ClusterAddress([Address(1)]), [new("n/", MergeType.Register)]));
        JsonCollectionOptions options = new() { Consistency = ReadConsistency.ConsistentPrefix };
        JsonCollection<int> east = new(Store(sites[0]), "n/", options);
        JsonCollection<int> west = new(client.KeyValueStore("orders"), "n/", options);
        string start = (await east.WatchAsync().FirstAsync()).ContinuationToken;

        string etag = (await west.UpsertAsync("a", 1)).Item!.ETag;
        JsonChangeBatch<int> merged = await east.WatchAsync(start).FirstAsync(batch => batch.Changes.Count > 0);

        Assert.Equal(1, Assert.Single(merged.Changes).Value);
        Assert.Equal(1, (await east.WithSession().GetAsync("a"))!.Value);
        Assert.Single((await east.GetManyAsync(["b", "a"])).Items);
        Assert.Single((await west.GetPageAsync()).Items);
        foreach (Func<Task> refused in new Func<Task>[]
        {
            () => west.AddAsync("b", 1), () => west.ReplaceAsync("a", 2, "*"), () => west.DeleteAsync("a", etag),
            () => west.UpdateAsync("a", number => number), () => west.WithExpiry(Patience).UpsertAsync("a", 2),
            () => west.WithConsistency(default).GetAsync("a"), () => east.WithConsistency(default).GetPageAsync(),
            () => east.TransactAsync(tx => DeleteAsync(tx, east)),
        })
        {
            var error = await Assert.ThrowsAsync<KeyValueStoreException>(refused);
            Assert.Equal(StoreError.NotMergeable, error.Error);
            Assert.Contains("collection 'n/'", error.Message, StringComparison.Ordinal);
        }

        await client.KeyValueStore("orders").PutStringAsync("n/b", """{"n":1,"added":2}""");
        await new JsonCollection<Counted>(client.KeyValueStore("orders"), "n/").UpsertAsync("b", new(3));
        await UntilAsync(async () => """{"n":3,"added":2}"""
            == await Store(sites[0]).GetStringAsync("n/b", ReadConsistency.ConsistentPrefix));

        Assert.True((await east.DeleteAsync("a", "*")).Succeeded);
        Assert.Equal(JsonWriteStatus.NotFound, (await east.DeleteAsync("a", "*")).Status);
        await UntilAsync(async () => await west.GetAsync("a") is null);

        // The store has the same name in both clusters.
        await Assert.ThrowsAsync<ArgumentException>(
            () => east.TransactAsync(tx => DeleteAsync(tx, new(Store(sites[1]), "local/"))));

        static async Task<JsonTransactionDecision> DeleteAsync(JsonTransaction tx, JsonCollection<int> numbers)
        {
            tx.Delete(numbers, "a");
            return tx.Commit();
        }
    }

    [Fact]
    public async Task A_standby_shows_the_deadline_of_an_item_without_its_primary()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));
        using ReplicationClient standby = Client(2);
        await standby.Links("orders").CreateAsync(new("dr", new([Address(1)])));
        JsonWriteResult<int> added = await new JsonCollection<int>(Store(sites[0]), "n/")
            .WithDurability(WriteDurability.GeoAcked("dr")).WithExpiry(TimeSpan.FromHours(1)).AddAsync("a", 1);
        await StopAsync(sites[0]);

        JsonItem<int>? copy = await new JsonCollection<int>(standby.KeyValueStore("orders"), "n/")
            .WithConsistency(ReadConsistency.Session(added.SessionToken)).GetAsync("a");

        Assert.Equal(WriteDurability.GeoAcked("dr"), added.Durability);
        Assert.Equal(added.Item!.ExpiresAt!.Value, copy!.ExpiresAt);
    }

    [Fact]
    public async Task A_running_consumer_goes_back_when_only_the_store_of_its_inbox_fails_over()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));
        GroupLinks links = Node(sites[1]).Host.Links("orders");
        await links.CreateAsync(new("dr", new([Address(1)])));
        IReplicatedLog log = Node(sites[1]).Host.OpenLog("events");
        IHost primary = sites[0];
        InvokedStore store = new("orders", new DirectInvoker<IKeyValueStore>(() => Store(primary)));
        (Inbox inbox, JsonCollection<int> numbers) = (new(store, "sum"), new(store, "n/"));
        using CancellationTokenSource stop = new();
        Task consumer = inbox.CreateConsumer(log, new() { CommitInterval = TimeSpan.FromMilliseconds(50) })
            .RunAsync(async (record, token) => await inbox.TransactAsync(record, AddOneAsync, token), stop.Token);
        await HandleAsync(1);
        await store.WithDurability(WriteDurability.GeoAcked("dr")).PutStringAsync("copied", "");
        await links.PauseAsync("dr");
        await HandleAsync(2);

        await links.FailoverAsync("dr");
        primary = sites[1];
        await HandleAsync(3);

        Assert.Equal(3, (await numbers.GetAsync("sum"))!.Value);
        await stop.CancelAsync();
        await consumer;

        async Task HandleAsync(long position)
        {
            await log.AppendJsonAsync(1);
            await UntilAsync(
                async () => (await log.GetInfoAsync()).Consumers.Any(each => each.Cursor.Position == position));
        }

        async Task<JsonTransactionDecision> AddOneAsync(JsonTransaction tx)
        {
            tx.Upsert(numbers, "sum", ((await tx.GetAsync(numbers, "sum"))?.Value ?? 0) + 1);
            return tx.Commit();
        }
    }

    private async Task<IHost> StartSiteAsync(int site)
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1 "
            + "Host:WriteTimeout=00:01:00 Host:ReadTimeout=00:01:00");
        await node.StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        return node;
    }

    private sealed record Counted(int N);
}
