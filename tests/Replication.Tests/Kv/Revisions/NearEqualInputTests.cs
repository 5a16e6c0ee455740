using Replication.Geo.Merging;
using Replication.Kv.History;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

/// <summary>Comparisons and caches must tell apart inputs that differ in one byte or one field.</summary>
[Trait("Size", "Large")]
public sealed class NearEqualInputTests
{
    private static readonly string Stem = new('k', 40);

    // In ascending order, so that the expected results need only indexes.
    private static readonly string[] Keys =
        ["K", "k", "k\0", "k\0\0", "k\u0001", Stem, Stem + "a", Stem + "b", "ké", "l"];

    // The indexes -1 and Keys.Length stand for no bound.
    private static readonly Bounds[] Ranges =
    [
        .. from first in Enumerable.Range(-1, Keys.Length + 1)
           from end in Enumerable.Range(1, Keys.Length)
           where first < end
           select new Bounds(first, end),
    ];

    [Fact]
    public async Task Watchers_whose_queries_differ_in_one_field_get_their_own_changes()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        await FillAsync(store, "0");
        long revision = await FillAsync(store, "1");
        for (int i = 0; i < 40; i++)
        {
            await FillAsync(store, "2");
        }

        // The watches are open together, so they share passes and changes.
        ChangeQuery all = AllChanges with { FromRevision = revision };
        ChangeQuery[] queries =
        [
            .. Ranges.Concat(Ranges.OrderBy(bounds => bounds.End)).Select(bounds => all with { Range = bounds.Range }),
            all, all with { IncludePrevious = true }, all,
            .. Enumerable.Range(0, 40).Select(i => all with { FromRevision = revision + i }),
            .. Enumerable.Range(0, 40).Select(i => all with { MaxBytes = 1 + (500 * i) }),
            all, all,
        ];

        IAsyncEnumerator<ChangeBatch>[] watches = [.. queries.Select(query => store.Watch(query))];
        await Task.WhenAll(watches.Select(watch => watch.NextAsync()));
        long last = await FillAsync(store, "3");
        foreach ((ChangeQuery query, IAsyncEnumerator<ChangeBatch> watch) in queries.Zip(watches))
        {
            ChangeBatch expected = await store.ReadChangesAsync(query with { MaxBytes = all.MaxBytes });
            Assert.Equal(Show(expected.Changes), Show(await watch.ThroughAsync(last)));
            await watch.DisposeAsync();
        }
    }

    [Fact]
    public async Task Past_reads_changes_and_transactions_keep_to_their_exact_range()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        long revision = await FillAsync(store, "old");
        await store.RunAsync(DeleteRange(KeyRange.All));
        foreach (Bounds bounds in Ranges)
        {
            string[] inside = [.. Keys.Where((_, i) => bounds.Has(i))];
            foreach (bool reverse in (bool[])[false, true])
            {
                RangeQuery query = new(bounds.Range) { Reverse = reverse };
                string[] ordered = reverse ? [.. Enumerable.Reverse(inside)] : inside;
                KeyValuePage past = await store.ReadRangeAsync(query, ReadConsistency.Snapshot(revision));
                Assert.Equal(Pairs(ordered, "old"), Show(past.Items));

                TransactionResult result = await store.RunAsync([.. Keys.Select(k => Put(k, "new")), GetRange(query)]);
                Assert.Equal(Pairs(ordered, "new"), Show(result.Results[^1].Items));
            }

            ChangeBatch batch =
                await store.ReadChangesAsync(new(bounds.Range) { FromRevision = revision, MaxBytes = 1 });
            Assert.Equal(Pairs(inside, "old"), Show(batch.Changes.Select(change => change.Item)));
            await store.RunAsync(DeleteRange(bounds.Range));
            Assert.Equal(Pairs(Keys.Except(inside), "new"), await store.DumpAsync());
        }

        static string Pairs(IEnumerable<string> keys, string value) =>
            string.Join(' ', keys.Select(key => $"{key}={value}"));
    }

    [Theory]
    [InlineData(TxnComparison.Equal, new[] { 0 })]
    [InlineData(TxnComparison.NotEqual, new[] { -1, 1 })]
    [InlineData(TxnComparison.Less, new[] { -1 })]
    [InlineData(TxnComparison.Greater, new[] { 1 })]
    public async Task Conditions_tell_neighboring_values_and_numbers_apart(TxnComparison comparison, int[] orders)
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        long lease = (await store.GrantLeaseAsync(Hour)).Id;
        long created = await FillAsync(store, "");
        await store.SetAsync("other", "");
        await store.SetAsync("other", "");
        string[] values = ["", .. Keys];
        for (int i = 0; i < values.Length; i++)
        {
            long modified = (await store.RunAsync(Put("k", values[i], leaseId: lease))).Revision;
            for (int j = 0; j < values.Length; j++)
            {
                await CheckAsync(TxnCondition.Value("k", comparison, values[j]), i - j);
            }

            foreach (long delta in (long[])[-1, 0, 1, 1L << 32])
            {
                await CheckAsync(TxnCondition.CreateRevision("k", comparison, created + delta), -delta);
                await CheckAsync(TxnCondition.ModRevision("k", comparison, modified + delta), -delta);
                await CheckAsync(TxnCondition.ChangeCount("k", comparison, i + 2 + delta), -delta);
                await CheckAsync(TxnCondition.Lease("k", comparison, lease + delta), -delta);
            }
        }

        async Task CheckAsync(TxnCondition condition, long order) => Assert.Equal(
            orders.Contains(Math.Sign(order)), (await store.CommitAsync(Txn(Get("k")).If(condition))).Succeeded);
    }

    [Fact]
    public void Ranges_and_the_index_that_wakes_watchers_tell_neighboring_keys_apart()
    {
        ChangeIndex index =
            new([.. Keys.Concat(Keys).Select((key, i) => new PastKey(TestCluster.Bytes(key), i, 1))], 99);
        Assert.All(Keys, (key, i) =>
            Assert.Equal(((i, i + 1), (long)i), (index.Find(KeyRange.Key(key)), index[i].Offset)));
        foreach (Bounds bounds in Ranges)
        {
            Assert.Equal((Math.Max(0, bounds.First), bounds.End), index.Find(bounds.Range));
            Assert.All(Keys, (key, i) =>
                Assert.Equal(bounds.Has(i), bounds.Range.Contains(TestCluster.Bytes(key).Span)));
            Assert.All(Ranges, outer => Assert.Equal(
                outer.First <= bounds.First && bounds.End <= outer.End, bounds.Range.IsWithin(outer.Range)));
        }
    }

    [Fact]
    public void The_history_cache_tells_apart_positions_that_share_a_slot()
    {
        HistoryCache cache = new(maxIndexBytes: 1 << 20);
        byte[] bytes = [1];
        cache.AddChunk(100, bytes);
        cache.AddLarge(100, bytes);
        cache.AddIndex(100, new([], 101));
        foreach (long at in Enumerable.Range(0, 300).SelectMany(i => (long[])[i, 100 + ((long)i << 32)]))
        {
            Assert.Equal(at == 100, cache.FindChunk(at).HasValue);
            Assert.Equal(at == 100, cache.FindLarge(at).HasValue);
            Assert.Equal(at == 100, cache.FindIndex(at) is not null);
        }

        GC.KeepAlive(bytes);
    }

    [Fact]
    public void Session_tokens_that_differ_in_one_field_are_unequal_and_merge_to_the_later()
    {
        StorePosition at = new(7, 9, 11, new(13));
        SessionToken token = SessionToken.At(at);
        foreach (StorePosition later in (StorePosition[])[at with { Revision = 12 }, at with { Timestamp = new(14) }])
        {
            SessionToken other = SessionToken.At(later);
            Assert.NotEqual(token, other);
            Assert.Equal((other, other), (token.Merge(other), other.Merge(token)));
        }

        Assert.NotEqual(token, SessionToken.At(at with { HistoryId = 10 }));
        Assert.NotEqual(token, token.Merge(SessionToken.At(at with { StoreId = 8 })));
    }

    [Fact]
    public void Merge_states_that_differ_in_one_field_are_unequal_and_ties_have_one_winner()
    {
        OriginState write = new(Guid.Empty, 1, 10, 5, 3, 2);
        OriginState[] later =
            [write with { Timestamp = 11 }, write with { Cluster = Guid.AllBitsSet }, write with { Origin = 2 }];
        OriginState[] others =
            [.. later, write with { Total = 6 }, write with { Removed = 4 }, write with { RemovedTotal = 3 }];

        Assert.False(write.IsLaterThan(write));
        Assert.All(later, other => Assert.Equal((true, false), (other.IsLaterThan(write), write.IsLaterThan(other))));
        Assert.All(others, other => Assert.False(new KeyState([write]).IsSameAs(new([other]))));
    }

    private static async Task<long> FillAsync(KeyValueStore store, string value) =>
        (await store.RunAsync([.. Keys.Select(key => Put(key, value))])).Revision;

    private sealed record Bounds(int First, int End)
    {
        public KeyRange Range => new(Keys.ElementAtOrDefault(First) ?? "", Keys.ElementAtOrDefault(End) ?? "");

        public bool Has(int key) => First <= key && key < End;
    }
}
