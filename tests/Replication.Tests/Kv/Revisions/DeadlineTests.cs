using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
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
}
