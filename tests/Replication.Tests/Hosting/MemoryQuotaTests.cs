using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class MemoryQuotaTests
{
    // A third of it holds about 25,000 keys of 160 bytes.
    private const long SmallLimit = 16 << 20;
    private const int BatchKeys = 500;
    private const int BatchesMax = 70;

    [Fact]
    public async Task The_built_in_engine_has_no_quota_but_the_smallest_member_limits_a_request()
    {
        await using TestCluster cluster =
            await StartAsync(o => o.MemoryLimitBytes = o.NodeId.Value == 1 ? 4L << 30 : SmallLimit);
        ReplicaHost leader;
        while ((leader = await cluster.LeaderAsync()).NodeId.Value != 1)
        {
            await leader.TransferLeadershipAsync(Store, new(1));
        }

        KeyValueStore store = leader.KeyValueStore(Store);

        Assert.Equal(BatchesMax * BatchKeys, await FillAsync(store));
        Assert.Equal(BatchesMax * BatchKeys, await store.CountAsync());
        await UntilAsync(() => store.Replica.Head!.Limits.EntryBytes == 8 << 20);
    }

    [Fact]
    public async Task At_an_older_members_quota_only_new_keys_are_rejected_until_it_is_upgraded()
    {
        long quota = 1 << 20;
        await using TestCluster cluster = await StartAsync(
            wrap: inner => new OlderPeers(inner, () => Volatile.Read(ref quota) is > 0 and long bytes ? bytes : null));
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);

        Assert.InRange(await FillAsync(store), 4500, 5500);
        Assert.Equal(WriteOutcome.Committed, (await store.PutAsync(Key(0, 0), Bytes("new"))).Outcome);
        for (int batch = 0; batch < 3; batch++)
        {
            KeyValueBatch deletes = Keys(batch).Aggregate(new KeyValueBatch(), (all, key) => all.Delete(key));
            Assert.Equal(WriteOutcome.Committed, (await store.WriteAsync(deletes)).Outcome);
        }

        Assert.InRange(await FillAsync(store), BatchKeys, 5500);
        Volatile.Write(ref quota, 0);
        await UntilAsync(async () => (await store.TryWriteAsync(Puts(BatchesMax))).Outcome == WriteOutcome.Committed);
    }

    private static async Task<int> FillAsync(KeyValueStore store)
    {
        for (int batch = 0; batch < BatchesMax; batch++)
        {
            KeyValueWriteResult result = await store.TryWriteAsync(Puts(batch));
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
