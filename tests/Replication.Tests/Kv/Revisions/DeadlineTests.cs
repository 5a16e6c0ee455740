using Replication.Kv;
using Replication.Testing.Conformance.Stores;
using Replication.Tests.Geo;
using static Replication.Kv.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

public sealed class DeadlineTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_first_request_after_downtime_does_not_see_overdue_keys(bool isRead)
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(1, time: clock);
        KeyValueStore store = await cluster.KvAsync();
        DateTimeOffset due = clock.GetUtcNow() + Hour;
        for (int batch = 0; batch < 6; batch++)
        {
            await store.RunAsync([.. Enumerable.Range(0, 500).Select(i => PutUntil($"{batch}/{i}", "", due))]);
        }

        await store.RunAsync(PutUntil("later", "", due + Hour), Put("ttl", "", 2 * Hour));
        Assert.Equal(1000, (await store.ListLeasesAsync()).Count);
        await cluster.StopAllAsync();
        clock.Shift(1.5 * Hour);
        store = (await cluster.StartNodeAsync(1)).Kv();

        Assert.Equal(
            "later= ttl=",
            isRead ? await store.DumpAsync() : Show((await store.RunAsync(GetRange(AllKeys))).Results[0].Items));
        clock.Shift(Hour);
        await Wait.UntilAsync(async () => await store.DumpAsync() == "ttl=");
    }

    [Fact]
    public async Task Deadlines_wait_for_the_upgrade_of_both_ends_of_a_link()
    {
        await using Sites sites = new();
        bool holds = true;
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.HoldUpgrade = holds);
        DateTimeOffset due = DateTimeOffset.UtcNow + Hour;
        await RefusedAsync(StoreError.UpgradePending, () => west.Store.PutUntilAsync("a", "", due));
        await RefusedAsync(StoreError.UpgradePending, () => west.Store.PersistAsync("a"));
        await east.Store.PutUntilAsync("a", "", due);

        await west.Links.CreateAsync(west.From(east));
        await RefusedAsync(StoreError.UpgradePending, () => east.Store.ExpireAtAsync("a", due));
        await west.UntilAsync(status => status.Links[0].Error?.Contains("deadline", StringComparison.Ordinal) == true);

        holds = false;
        await west.RestartAsync();
        await west.CatchUpAsync(east);
        Assert.True(await east.Store.ExpireAtAsync("a", due));
    }
}
