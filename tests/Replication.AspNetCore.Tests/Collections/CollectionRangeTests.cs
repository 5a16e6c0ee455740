using Replication.Patterns.Collections;

namespace Replication.AspNetCore.Tests.Collections;

[Collection(nameof(SharedCluster))]
public sealed class CollectionRangeTests(SharedCluster.Nodes cluster)
{
    private static readonly string[] Ids =
        ["a", "a\0", "a/", "a/1", "a/2", "a0", "ab", "b", "{t}/1", "{t}/2", "é", "éa"];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Listings_and_counts_have_exactly_the_ids_with_the_prefix(bool partitioned)
    {
        PartitionedStore store = partitioned
            ? await cluster.CreatePartitionedAsync("listed", 3)
            : PartitionedStore.Of(await cluster.ResetAsync(remote: false));
        JsonCollection<int> items = new(store, "n/");
        await Task.WhenAll(Ids.Select(id => items.AddAsync(id, 1)));
        await Task.WhenAll(store.PutStringAsync("n/", "1"), store.PutStringAsync("n0", "1"));

        foreach (string prefix in (string[])["", "A", "c", "{t", "{t}", .. Ids])
        {
            string[] expected = Array.FindAll(Ids, id => id.StartsWith(prefix, StringComparison.Ordinal));
            List<string> listed = [];
            string? token = null;
            do
            {
                JsonPage<int> page = await items.GetPageByPrefixAsync(prefix, 1, token);
                listed.AddRange(page.Items.Select(item => item.Id));
                token = page.ContinuationToken;
            }
            while (token is not null && listed.Count <= Ids.Length);

            Assert.Equal(expected, listed, StringComparer.Ordinal);
            Assert.Equal(expected.Length, await items.CountAsync(prefix));
        }

        await Assert.ThrowsAsync<ArgumentNullException>("idPrefix", () => items.CountAsync(null!));
        await Assert.ThrowsAsync<ArgumentNullException>("idPrefix", () => items.GetPageByPrefixAsync(null!));
    }

    // In Deno KV, a start key outside the prefix widened a listing.
    [Fact]
    public async Task A_token_cannot_leave_the_prefix_of_the_call()
    {
        JsonCollection<int> items = new(await cluster.ResetAsync(remote: true), "n/");
        await Task.WhenAll(Ids.Select(id => items.AddAsync(id, 1)));
        string? ofAll = (await items.GetPageAsync(1)).ContinuationToken;
        string? ofA = (await items.GetPageByPrefixAsync("a", 1)).ContinuationToken;
        ContinuationTokens forged = new(items.Keys, "listing") { Query = "a/" };

        await Assert.ThrowsAsync<ArgumentException>(() => items.GetPageByPrefixAsync("a/", 9, ofAll));
        await Assert.ThrowsAsync<ArgumentException>(() => items.GetPageByPrefixAsync("a/", 9, ofA));
        await Assert.ThrowsAsync<ArgumentException>(() => items.GetPageAsync(9, ofA));
        JsonPage<int> early = await items.GetPageByPrefixAsync("a/", 9, forged.Encode("../"));
        Assert.Equal(["a/1", "a/2"], early.Items.Select(item => item.Id));
        Assert.Empty((await items.GetPageByPrefixAsync("a/", 9, forged.Encode([0xFF]))).Items);
    }

    [Fact]
    public async Task A_count_uses_the_level_of_its_view_and_is_refused_inside_a_transaction()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        JsonCollection<int> items = new(store, "n/");
        await items.AddAsync("a", 1);
        ReadConsistency before = ReadConsistency.Snapshot((await store.GetAsync("n/a")).Revision);
        await store.PutStringAsync("n/unreadable", "{");

        Assert.Equal((1, 2), (await items.WithConsistency(before).CountAsync(), await items.CountAsync()));
        await Assert.ThrowsAsync<InvalidOperationException>(
            () => items.TransactAsync(async tx => tx.Commit(await items.CountAsync())));
    }

    [Fact]
    public async Task A_watch_of_an_item_sees_only_that_item_and_takes_only_its_tokens()
    {
        using CancellationTokenSource stop = new(Patience);
        JsonCollection<int> items = new(await cluster.ResetAsync(remote: true), "n/");
        JsonChangeBatch<int> start = await items.WatchItemAsync("a").FirstAsync(stop.Token);
        string ofAll = (await items.WatchAsync().FirstAsync(stop.Token)).ContinuationToken;
        await Task.WhenAll(Ids.Select(id => items.AddAsync(id, 1)));
        await items.DeleteAsync("a", "*");

        List<JsonChange<int>> changes = await items.WatchItemAsync("a", start.ContinuationToken)
            .SelectMany(batch => batch.Changes).Take(2).ToListAsync(stop.Token);

        Assert.Empty(start.Changes);
        Assert.Equal([("a", false), ("a", true)], changes.Select(change => (change.Key, change.IsDelete)));
        Assert.Throws<ArgumentException>(() => items.WatchItemAsync("ab", start.ContinuationToken));
        Assert.Throws<ArgumentException>(() => items.WatchAsync(start.ContinuationToken));
        Assert.Throws<ArgumentException>(() => items.WatchItemAsync("a", ofAll));
        Assert.Throws<ArgumentException>("id", () => items.WatchItemAsync(""));
    }
}
