using Replication.Kv.EtcdMode;
using Replication.Kv.EtcdMode.Shell;
using Replication.Testing.Conformance.Stores;
using Replication.Tests.Hosting;
using Replication.Tests.Kv.Revisions;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.EtcdMode;

public sealed class EtcdReadTests
{
    [Fact]
    public async Task A_host_matches_the_model_at_current_and_past_revisions()
    {
        await using SmallTableNode node = await SmallTableNode.StartAsync();
        EtcdRequests etcd = node.Store.Etcd;
        await etcd.EnableAsync(default);
        await etcd.GrantAsync(1, 3_600_000, null, default);
        await etcd.GrantAsync(2, 3_600_000, null, default);
        EtcdModel model = new(new Random(5));
        for (int step = 1; step <= 2000; step++)
        {
            (EtcdOperation request, string expected) = model.Next(isLogged: false);
            Assert.Equal(expected, EtcdModel.Describe(await etcd.ExecuteAsync(request, default)));
            if (step % 100 == 0)
            {
                model.Compacted = model.Revision;
                await etcd.CompactAsync(model.Compacted, default);
            }
        }
    }

    // A step of 150 is a client that sends every third page here, and one of 49 repeats its last key.
    [Theory]
    [InlineData(50, false)]
    [InlineData(150, false)]
    [InlineData(150, true)]
    [InlineData(49, false)]
    public async Task A_paged_list_has_exact_counts_and_counts_each_key_at_most_twice(int step, bool reverse)
    {
        const int Keys = 2000;
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        await store.Etcd.EnableAsync(default);
        foreach (int[] batch in Enumerable.Range(0, Keys).Chunk(1000))
        {
            await store.RunAsync([.. batch.Select(key => TxnOperation.Put($"{key:0000}", ""))]);
        }

        for (int done = 0; done < Keys; done += step)
        {
            EtcdResult page = await PageAsync(done, revision: done == 0 ? 0 : 3);
            int left = Keys - done;
            Assert.Equal((left, Math.Min(left, 50), left > 50), (page.Count, page.Items.Count, page.HasMore));
            await store.RunAsync(TxnOperation.Delete($"{left - 1:0000}"));
        }

        Assert.InRange(store.Etcd.Counts.CountedKeys, Keys - 50, 2 * Keys);
        Assert.Equal(Keys, (await PageAsync(0, revision: 3)).Count);
        Assert.Equal(Keys - 1, (await PageAsync(0, revision: 4)).Count);

        ValueTask<EtcdResult> PageAsync(int done, long revision)
        {
            EtcdKeys keys = reverse
                ? new(Bytes("0"), Bytes($"{Keys - done:0000}"))
                : new(Bytes($"{done:0000}"), Bytes("\0"));
            EtcdSortOrder order = reverse ? EtcdSortOrder.Descending : default;
            EtcdRange range = new(keys) { Limit = 50, Revision = revision, Order = order };
            return store.Etcd.ExecuteAsync(range, default);
        }
    }

    [Fact]
    public void Remembered_counts_are_right_for_any_mix_of_ranges()
    {
        Random random = new(1);
        RangeCounts counts = new();
        for (int step = 0; step < 3000; step++)
        {
            int[] at = [.. Enumerable.Range(1, 12).OrderBy(_ => random.Next()).Take(3).Order()];
            KeyRange range = Range(at[0], at[2]);
            KeyRange rest = random.Next(2) == 0 ? Range(at[0], at[1]) : Range(at[1], at[2]);
            (long history, long revision) = (random.Next(1, 3), random.Next(1, 20));

            Assert.Equal(
                Count(rest), counts.CountRest((history, revision), range, Count(range) - Count(rest), rest, Count));

            long Count(KeyRange part) =>
                history * revision * Enumerable.Range(0, 12).Count(key => part.Contains([(byte)key]));
        }

        static KeyRange Range(int from, int to) =>
            new() { From = new[] { (byte)from }, To = to == 12 ? [] : new[] { (byte)to } };
    }
}
