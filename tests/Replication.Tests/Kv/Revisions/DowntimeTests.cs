using Replication.Hosting;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class DowntimeTests
{
    [Theory]
    [InlineData(1, true)]
    [InlineData(1, false)]
    [InlineData(3, true)]
    public async Task The_first_request_after_a_restart_sees_no_key_whose_ttl_has_passed(int nodes, bool isRead)
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(nodes, time: clock);
        KeyValueStore store = await cluster.KvAsync();
        for (int batch = 0; batch < 3; batch++)
        {
            await store.RunAsync([.. Enumerable.Range(0, 500).Select(i => Put($"{batch}/{i}", "", Hour))]);
        }

        await store.RunAsync(
            Put("later", "", 4 * Hour), Put("shared", "", leaseId: (await store.GrantLeaseAsync(Hour)).Id));
        await Wait.UntilAsync(() => store.Replica.Head!.Anchor!.IsAgreed);
        await cluster.StopAllAsync();
        clock.Shift(2.2 * Hour);
        await Task.WhenAll(Enumerable.Range(1, nodes).Select(node => cluster.StartNodeAsync(node)));
        store = (nodes == 1 ? cluster.Hosts.Single() : await cluster.FollowerAsync()).Kv();

        Assert.Equal(
            "later= shared=",
            isRead ? await store.DumpAsync() : Show((await store.RunAsync(GetRange(AllKeys))).Results[0].Items));
        Assert.InRange((await store.GetExpiryAsync("later")).Lease!.Value.Remaining, 1.7 * Hour, 2.1 * Hour);
        Assert.InRange((await store.GetExpiryAsync("shared")).Lease!.Value.Remaining, 0.9 * Hour, Hour);
    }

    [Fact]
    public async Task A_jump_of_every_clock_ends_nothing_although_the_leader_stops()
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(3, time: clock);
        ReplicaHost leader = await cluster.LeaderAsync();
        await leader.Kv().RunAsync(Put("code", "", Hour));
        await Wait.UntilAsync(() => leader.Kv().Replica.Head!.Anchor!.IsAgreed);

        await cluster.StopNodeAsync(leader);
        clock.Shift(2 * Hour);

        Assert.Equal("code=", await (await cluster.KvAsync()).DumpAsync());
    }

    [Fact]
    public async Task A_pause_counts_although_the_leader_keeps_its_term()
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(1, time: clock);
        KeyValueStore store = await cluster.KvAsync();
        await store.RunAsync(Put("code", "", Hour), Put("later", "", 4 * Hour));
        await Wait.UntilAsync(() => store.Replica.Head!.Anchor!.IsAgreed);

        clock.Skip(2 * Hour);

        Assert.Equal("later=", await store.DumpAsync());
    }
}
