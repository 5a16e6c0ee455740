using Replication.Hosting;
using Replication.Kv;
using Replication.Log;
using Replication.Primitives;
using static Replication.Tests.Hosting.HostCluster;

namespace Replication.Tests.Hosting;

public sealed class MemoryQuotaTests
{
    // A third of it holds about 25,000 keys of 160 bytes.
    private const long SmallLimit = 16 << 20;
    private const int BatchKeys = 500;
    private const int BatchesMax = 120;

    [Fact]
    public async Task At_the_quota_only_new_keys_are_rejected_and_deletes_make_room()
    {
        await using HostCluster cluster = await StartAsync(o => o.MemoryLimitBytes = SmallLimit, founders: [Member(1)]);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);

        // Twenty at once: writes in flight count too.
        KeyValueWriteResult[] results = [];
        foreach (int[] burst in Enumerable.Range(0, BatchesMax).Chunk(20))
        {
            results = [.. results, .. await Task.WhenAll(burst.Select(at => store.WriteAsync(Puts(at)).AsTask()))];
        }

        int accepted = results.Count(result => result.Outcome == WriteOutcome.Committed);
        Assert.InRange(accepted * BatchKeys, 20_000, 28_000);
        Assert.All(results[accepted..], result => Assert.Equal(RejectReason.MemoryFull, result.Reason));
        Assert.False((await store.GetAsync(Key(accepted, 0))).Found);
        Assert.Equal(WriteOutcome.Committed, (await store.PutAsync(Key(0, 0), Bytes("new"))).Outcome);
        Assert.Equal("new", Text((await store.GetAsync(Key(0, 0))).Value));
        for (int batch = 0; batch < 10; batch++)
        {
            KeyValueBatch deletes = Keys(batch).Aggregate(new KeyValueBatch(), (all, key) => all.Delete(key));
            Assert.Equal(WriteOutcome.Committed, (await store.WriteAsync(deletes)).Outcome);
        }

        Assert.Equal(WriteOutcome.Committed, (await store.WriteAsync(Puts(BatchesMax))).Outcome);
    }

    [Fact]
    public async Task The_smallest_member_sets_the_quota_until_it_returns_with_more_memory()
    {
        int small = 0;
        await using HostCluster cluster =
            await StartAsync(o => o.MemoryLimitBytes = o.NodeId.Value == small ? SmallLimit : 0);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        ReplicaHost follower = await cluster.FollowerAsync();
        await cluster.StopNodeAsync(follower);
        follower = await cluster.StartNodeAsync(small = follower.NodeId.Value);
        await cluster.LeaderAsync();

        // The leader asks for the members' limits at most once a second.
        await Task.Delay(TimeSpan.FromSeconds(1.1));
        Assert.InRange(await FillAsync(follower.KeyValueStore(Store)), 15_000, 35_000);

        await cluster.StopNodeAsync(follower);
        Assert.Equal(RejectReason.MemoryFull, (await store.WriteAsync(Puts(BatchesMax))).Reason);
        small = 0;
        await cluster.StartNodeAsync(follower.NodeId.Value);
        await UntilAsync(async () => (await store.WriteAsync(Puts(BatchesMax))).Outcome == WriteOutcome.Committed);
    }

    [Fact]
    public async Task A_directory_above_the_quota_opens_whole()
    {
        long limit = 0;
        await using HostCluster cluster = await StartAsync(o => o.MemoryLimitBytes = limit, founders: [Member(1)]);
        ReplicaHost host = await cluster.LeaderAsync();
        Assert.Equal(BatchesMax * BatchKeys, await FillAsync(host.KeyValueStore(Store)));
        await cluster.StopNodeAsync(host);

        limit = SmallLimit;
        await cluster.StartNodeAsync(1);

        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        Assert.Equal(BatchesMax * BatchKeys, (await store.ScanAsync(default, default, int.MaxValue)).Count);
        Assert.Equal(RejectReason.MemoryFull, (await store.WriteAsync(Puts(BatchesMax))).Reason);
    }

    [Fact]
    public async Task Groups_share_the_quota_and_one_trim_frees_all_that_a_log_held()
    {
        await using HostCluster cluster = await StartAsync(o => o.MemoryLimitBytes = SmallLimit, founders: [Member(1)]);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        ReplicatedLog log = (await cluster.LeaderAsync("audit")).ReplicatedLog("audit");
        for (int burst = 0; burst < 20; burst++)
        {
            await Task.WhenAll(Enumerable.Range(0, 5000).Select(_ => log.AppendAsync(Bytes("record")).AsTask()));
        }

        Assert.Equal(RejectReason.MemoryFull, (await log.AppendAsync(Bytes("record"))).Reason);
        Assert.Equal(0, await FillAsync(store));

        Assert.Equal(WriteOutcome.Committed, (await log.TrimAsync(long.MaxValue)).Outcome);

        await UntilAsync(async () => await FillAsync(store) > 15_000);
    }

    private static async Task<int> FillAsync(KeyValueStore store)
    {
        for (int batch = 0; batch < BatchesMax; batch++)
        {
            KeyValueWriteResult result = await store.WriteAsync(Puts(batch));
            if (result.Outcome != WriteOutcome.Committed)
            {
                Assert.Equal((WriteOutcome.Rejected, RejectReason.MemoryFull), (result.Outcome, result.Reason));
                return batch * BatchKeys;
            }
        }

        return BatchesMax * BatchKeys;
    }

    private static KeyValueBatch Puts(int batch) =>
        Keys(batch).Aggregate(new KeyValueBatch(), (all, key) => all.Put(key, Bytes("value")));

    private static IEnumerable<ReadOnlyMemory<byte>> Keys(int batch) =>
        Enumerable.Range(0, BatchKeys).Select(number => Key(batch, number));

    private static ReadOnlyMemory<byte> Key(int batch, int number) => Bytes($"{batch:D4}/{number:D155}");
}
