using System.Diagnostics;
using Replication.Hosting;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class LeaseExpiryTests
{
    [Theory]
    [InlineData("failover")]
    [InlineData("restart")]
    [InlineData("clock jump")]
    public async Task A_lease_expires_on_every_replica_but_never_early(string fault)
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(
            fault == "failover" ? 3 : 1, options => options.CheckpointLogBytes = 64 << 10, clock);
        ReplicaHost leader = await cluster.LeaderAsync();
        TimeSpan ttl = TimeSpan.FromSeconds(1.5);
        long start = Stopwatch.GetTimestamp();
        TransactionResult put = await leader.Kv().RunAsync(Put("a", new byte[70_000], ttl), Put("b", "", Hour / 4));
        await Task.Delay(ttl / 3);
        long renewed = Stopwatch.GetTimestamp();
        start = await leader.Kv().KeepAliveAsync(put.Results[0].LeaseId) is null ? start : renewed;

        await (fault switch
        {
            "failover" => cluster.StopNodeAsync(leader),
            "restart" => cluster.RestartAllAsync(),
            _ => Task.Run(() => clock.Shift(Hour / 2)),
        });

        foreach (KeyValueStore store in cluster.Hosts.Select(StoreClusters.Kv))
        {
            await using IAsyncEnumerator<ChangeBatch> watch = store.Watch(AllChanges.ContinueAfter(put.Position));
            Assert.Equal("3:-a", Show(await watch.ThroughAsync(3)));
            Assert.InRange(Stopwatch.GetElapsedTime(start), ttl, TimeSpan.MaxValue);
            await store.ExpectStateAsync(3, "b=");
        }
    }

    [Fact]
    public async Task Too_many_leases_are_refused_until_one_ends()
    {
        await using TestCluster cluster =
            await StoreClusters.StartAsync(1, options => options.StoreDefaults.MaxLeases = 2);
        KeyValueStore store = await cluster.KvAsync();
        await store.GrantLeaseAsync(Hour);
        await RefusedAsync(StoreError.TooManyLeases, () => store.RunAsync(Put("a", "", Hour), Put("b", "", Hour)));
        await store.RunAsync(Put("a", "1", Hour));
        await RefusedAsync(StoreError.TooManyLeases, () => store.GrantLeaseAsync(Hour).AsTask());
        await store.ExpectStateAsync(2, "a=1");

        await store.RunAsync(Put("a", "2", Hour));
        await store.RunAsync(Put("a", "3", 2 * Hour));
        await RefusedAsync(StoreError.TooManyLeases, () => store.RunAsync(Put("b", "", Hour)));
        await store.ExpectStateAsync(4, "a=3");
        await store.DeleteAsync("a");
        await store.GrantLeaseAsync(Hour);
    }
}
