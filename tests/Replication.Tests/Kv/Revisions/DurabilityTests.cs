using Replication.Hosting;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class DurabilityTests
{
    [Fact]
    public async Task A_write_is_acknowledged_only_with_the_copies_that_it_asked_for()
    {
        await using TestCluster cluster =
            await StoreClusters.StartAsync(3, options => options.WriteTimeout = TimeSpan.FromSeconds(3));
        (ReplicaHost leader, ReplicaHost absent) = (await cluster.LeaderAsync(), await cluster.FollowerAsync());
        ReplicaHost follower = cluster.Hosts.Except([leader, absent]).Single();
        await ExpectAsync(WriteOutcome.Committed, 3, "all", "regions:3", "regions:r1,r2,r3");
        await ExpectAsync(WriteOutcome.Rejected, 0, "regions:4", "regions:r1,r4");

        cluster.Network.Isolate(absent.NodeId);

        await ExpectAsync(WriteOutcome.Committed, 2, "quorum", "regions:2", $"regions:r{follower.NodeId}");
        await ExpectAsync(WriteOutcome.Indeterminate, 0, "all", "regions:3", $"regions:r{absent.NodeId}");
        await leader.Kv().ExpectStateAsync(19, "n=18");

        Task ExpectAsync(WriteOutcome outcome, int copies, params string[] levels) => Task.WhenAll(
            levels.Select(WriteDurability.Parse).SelectMany(_ => new[] { leader, follower }, async (level, host) =>
            {
                TransactionResult result =
                    await host.Kv().TryCommitAsync(Txn(Increment("n")), new() { Durability = level });
                Assert.Equal((outcome, level, copies), (result.Outcome, result.Durability, result.DataCopies));
            }));
    }

    [Fact]
    public async Task A_tentative_write_of_a_deposed_leader_is_pending_and_then_lost()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3);
        (ReplicaHost leader, ReplicaHost follower) = (await cluster.LeaderAsync(), await cluster.FollowerAsync());
        KeyValueTransaction create = Txn(Put("a", "1")).If(TxnCondition.Absent("a"));
        List<TentativeWrite> writes =
            [await follower.Kv().WriteTentativeAsync(create), await leader.Kv().WriteTentativeAsync(create)];
        await leader.Kv().SettledAsync(writes[1]);

        // The later writes lie beyond the end of the next leader's log.
        cluster.Network.Isolate(leader.NodeId);
        writes.AddRange(await Task.WhenAll(
            Enumerable.Range(0, 5).Select(_ => leader.Kv().WriteTentativeAsync(Txn(Delete("a"))).AsTask())));
        Assert.Equal(TentativeState.Pending, (await leader.Kv().GetOutcomeAsync(writes[2])).State);
        Assert.Equal("a=1", await leader.Kv().DumpAsync(ReadConsistency.Eventual));
        await follower.Kv().SettledAsync(writes[2]);
        cluster.Network.Heal();

        foreach (KeyValueStore store in cluster.Hosts.Select(StoreClusters.Kv))
        {
            TentativeOutcome[] outcomes = await Task.WhenAll(writes.Select(store.SettledAsync));
            Assert.Equal(
                [TentativeState.Committed, TentativeState.ConditionFailed,
                    .. Enumerable.Repeat(TentativeState.Lost, 5)],
                outcomes.Select(outcome => outcome.State));
            await store.ExpectStateAsync(2, "a=1");
        }
    }

    [Fact]
    public async Task A_forgotten_outcome_is_unknown_and_never_lost()
    {
        await using TestCluster cluster = await StoreClusters.StartWithLittleMemoryAsync();
        KeyValueStore store = await cluster.KvAsync();
        KeyValueTransaction put = Txn(Put("a", "1"));
        TentativeWrite first = await store.WriteTentativeAsync(put);
        await store.SettledAsync(first);
        store = await cluster.RestartAllAsync();
        Assert.Equal(TentativeState.Committed, (await store.SettledAsync(first)).State);

        await UntilAsync(async () =>
        {
            await Task.WhenAll(Enumerable.Range(0, 2000).Select(_ => store.WriteTentativeAsync(put).AsTask()));
            return (await store.GetOutcomeAsync(first)).State != TentativeState.Committed;
        });

        Assert.Equal(TentativeState.Unknown, (await store.GetOutcomeAsync(first)).State);
    }
}
