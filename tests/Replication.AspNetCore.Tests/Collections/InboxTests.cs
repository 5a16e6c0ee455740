using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Patterns.Collections;

namespace Replication.AspNetCore.Tests.Collections;

[Collection(nameof(SharedCluster))]
public sealed class InboxTests(SharedCluster.Nodes cluster) : Applications
{
    [Fact]
    public async Task An_event_has_its_effect_once_for_each_consumer()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: true);
        InterceptedStore lossy = new(store) { CommitResponsesToLose = 1 };
        Inbox billing = new(lossy, "billing");

        await Assert.ThrowsAsync<WriteFailedException>(() => CountAsync(store, billing, Event("a", 1)));
        Assert.Equal(JsonWriteStatus.AlreadyHandled, await CountAsync(store, billing, Event("a", 7)));
        JsonWriteStatus[] racing =
            await Task.WhenAll(Enumerable.Range(1, 4).Select(at => CountAsync(store, billing, Event("b", at))));
        await CountAsync(store, new(store, "mail"), Event("a", 1));

        Assert.Single(racing, JsonWriteStatus.Succeeded);
        Assert.Equal([3], await store.EnumerateJsonAsync<int>("").Select(item => item.Value).ToListAsync());
    }

    [Fact]
    public async Task A_record_without_an_id_differs_from_one_that_reuses_its_position()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        Inbox inbox = new(store, "billing");
        LogRecord record = new() { Position = 5, HistoryId = 1, Timestamp = new(9) };

        await inbox.TransactAsync(record, async tx => tx.Abort());
        Assert.Equal(JsonWriteStatus.Succeeded, await CountAsync(store, inbox, record));
        Assert.Equal(JsonWriteStatus.AlreadyHandled, await CountAsync(store, inbox, record));
        Assert.Equal(JsonWriteStatus.Succeeded, await CountAsync(store, inbox, record with { HistoryId = 2 }));
        await Assert.ThrowsAsync<ArgumentException>("record", () => CountAsync(store, inbox, default));
    }

    [Fact]
    public async Task Records_share_a_lease_replace_a_lost_one_and_expire()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        Inbox inbox = new(store, "billing");
        await CountAsync(store, inbox, Event("a", 1));
        await CountAsync(store, inbox, Event("b", 2));
        long lease = await store.EnumerateAsync("_handled/").Select(item => item.LeaseId).Distinct().SingleAsync();
        Assert.True((await store.GetLeaseAsync(lease))!.Value.Ttl > TimeSpan.FromDays(7));

        await store.RevokeLeaseAsync(lease);
        Assert.Equal(JsonWriteStatus.Succeeded, await CountAsync(store, inbox, Event("c", 3)));
        await CountAsync(store, new(store, "brief", TimeSpan.FromSeconds(1)), Event("a", 1));

        await UntilAsync(async () => await store.CountAsync("_handled/") == 1);
        Assert.Equal(4, await store.GetJsonAsync<int>("n/count"));
        Assert.Throws<ArgumentOutOfRangeException>("retention", () => new Inbox(store, "billing", TimeSpan.Zero));
    }

    [Fact]
    public async Task The_examples_of_the_manual_work()
    {
        await cluster.ResetAsync(remote: true);
        IHost app = Build($"Endpoints:0={cluster.Endpoint}", (services, section) => Recipes.CollectionRecipes.AddTotals(
            services.AddReplicationClient(section).AddKeyValueStore("orders").AddReplicatedLog("events").Services));
        IReplicatedLog log = app.Services.GetRequiredService<IReplicatedLog>();
        LogMessage tea = new("""{"item":"tea","quantity":2}"""u8.ToArray(), Event("a", 1).Headers);
        long first = (await log.AppendBatchAsync([tea, tea, new(tea.Value)])).Position;
        await log.TrimAsync(first);

        await app.StartAsync();
        await UntilAsync(async () => (await log.GetInfoAsync()).Consumers
            .Any(each => (each.Name, each.Cursor.Position) == ("totals", first + 2)));

        Assert.Equal(4, await Store(app).GetJsonAsync<int>("totals/tea"));
        Assert.Equal(
            ReadLevel.BoundedStaleness, (await Recipes.CollectionRecipes.UseViewsAsync(new(Store(app), "o/"))).Level);
    }

    [Fact]
    public async Task An_inbox_without_its_consumer_fails_the_start()
    {
        await cluster.ResetAsync(remote: true);
        IHost app = Build($"Endpoints:0={cluster.Endpoint}", (services, section) =>
            services.AddReplicationClient(section).AddKeyValueStore("orders").Services.AddInbox("orders", "biling"));

        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => app.StartAsync());

        Assert.Contains("'biling'", error.Message, StringComparison.Ordinal);
    }

    // Running services depend on these bytes.
    [Fact]
    public void The_stored_format_stays_the_same()
    {
        InboxPosition position = new(7, 8, new(9, 10, new(11)), 12);

        Assert.Equal(
            "_handled/billing/{0}/v1/85a0aaf389421026f26783df3f9d08f2",
            InboxKeys.OfEvent("shop", "billing", Event("a", 1)));
        Assert.Equal(
            "_handled/billing/{0}/v1/8999bf270528231f4e2377c08905a6d1",
            InboxKeys.OfEvent("shop", "billing", new() { Position = 10, HistoryId = 9, Timestamp = new(11) }));
        Assert.Equal("_handled/billing/{0}/!position/log%230%2F2", InboxKeys.OfPosition("shop", "billing", "log#0/2"));
        Assert.Equal("", InboxMark.ValueOf(WriteDurability.Quorum, 7));
        Assert.Equal("7 geo:standby", InboxMark.ValueOf(WriteDurability.GeoAcked(), 7));
        Assert.Equal("1 7 8 10:9:11 12", position.ToString());
        Assert.Equal(position, InboxPosition.Parse("key", "1 7 8 10:9:11 12"));
        Assert.Throws<ReplicationException>(() => InboxPosition.Parse("key", "2 7 8 10:9:11 12"));
    }

    private static LogRecord Event(string id, long position) =>
        new() { Position = position, Headers = new Dictionary<string, string> { [OutboxEvent.IdHeader] = id } };

    private static async Task<JsonWriteStatus> CountAsync(IKeyValueStore store, Inbox inbox, LogRecord record)
    {
        JsonCollection<int> numbers = new(store, "n/");
        return (await inbox.TransactAsync(record, async tx =>
        {
            tx.Upsert(numbers, "count", ((await tx.GetAsync(numbers, "count"))?.Value ?? 0) + 1);
            return tx.Commit();
        })).Status;
    }
}
