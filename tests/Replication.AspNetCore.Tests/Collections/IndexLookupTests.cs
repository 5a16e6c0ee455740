using System.Text.Json;

namespace Replication.AspNetCore.Tests.Collections;

/// <summary>Lookups and unique indexes of collections that the test constructs.</summary>
[Collection(nameof(SharedCluster))]
public sealed class IndexLookupTests(SharedCluster.Nodes cluster)
{
    // Indexes outlast the reset of the shared store.
    private readonly string _prefix = $"{Guid.NewGuid():N}/";

    [Fact]
    public async Task Pages_over_partitions_are_full_and_equal_a_sorted_scan()
    {
        PartitionedStore store = await cluster.CreatePartitionedAsync("indexed", 4);
        JsonCollection<Order> orders =
            new JsonCollection<Order>(store, "orders/").WithIndex("by-user", o => o.User, o => o.Total);

        // Most of Ann's orders share a partition, so its first share does not fill a page.
        Random random = new(7);
        (string Id, Order Order)[] all =
        [
            .. Enumerable.Range(0, 80).Select(i => (
                i % 4 == 0 ? $"{i:D2}" : $"{{hot}}{i:D2}",
                new Order(i % 5 == 0 ? "bob" : "ann", i % 9 == 0 ? null : random.Next(-5, 15)))),
        ];
        await Task.WhenAll(all.Select(each => orders.AddAsync(each.Id, each.Order)));
        await orders.CreateIndexesAsync();

        await CompareAsync([], null, _ => true);
        await CompareAsync(["ann"], null, o => o.User == "ann");
        await CompareAsync(["ann", null], null, o => o is ("ann", null));
        await CompareAsync(["ann"], new() { To = 9 }, o => o is ("ann", < 9));
        await CompareAsync(
            ["ann"], new() { From = 2, ExcludesFrom = true, To = 9, IncludesTo = true },
            o => o is ("ann", > 2 and <= 9));
        await CompareAsync(["eve"], null, _ => false);
        Assert.Contains(
            "spread over the 4 partitions",
            Assert.Throws<ArgumentException>(() => orders.WithUniqueIndex("user", o => o.User)).Message);

        JsonCollection<Order> tagged = new JsonCollection<Order>(store, "{one}/").WithUniqueIndex("user", o => o.User);
        await tagged.CreateIndexesAsync();
        await tagged.AddAsync("1", new("ann", 1));
        Assert.Equal(JsonWriteStatus.UniqueViolation, (await tagged.AddAsync("2", new("ann", 2))).Status);

        async Task CompareAsync(object?[] values, IndexRange? range, Func<Order, bool> matches)
        {
            string[] sorted =
            [
                .. all.Where(each => matches(each.Order)).OrderBy(each => each.Order.User)
                    .ThenBy(each => each.Order.Total).ThenBy(each => each.Id, StringComparer.Ordinal)
                    .Select(each => each.Id),
            ];
            foreach (bool descending in new[] { false, true })
            {
                List<string[]> pages = [];
                for (string? next = ""; next is not null;)
                {
                    JsonPage<Order> page =
                        await orders.Index("by-user").GetPageAsync(values, range, descending, 16, next);
                    pages.Add([.. page.Items.Select(item => item.Id)]);
                    next = page.ContinuationToken;
                }

                IEnumerable<string> expected = descending ? Enumerable.Reverse(sorted) : sorted;
                Assert.Equal(expected.Chunk(16).DefaultIfEmpty([]), pages);
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_lookup_has_the_level_session_and_options_of_its_collection(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        JsonCollection<Order> orders =
            new JsonCollection<Order>(store, _prefix, new JsonCollectionOptions { SkipUnreadableItems = true })
                .WithIndex("user", o => o.User).WithSession();
        await orders.CreateIndexesAsync();
        await store.PutAsync($"{_prefix}bad", """{"user":"ann","total":[]}""");
        JsonItem<Order> added = (await orders.WithExpiry(Waiting.Hour).AddAsync("good", new("ann", 1))).Item!;

        JsonPage<Order> own = await orders.Index("user").GetPageAsync([]);
        JsonPage<Order> bounded = await orders.WithConsistency(ReadConsistency.BoundedStaleness(Waiting.Hour))
            .Index("user").GetPageAsync(["ann"]);

        JsonItem<Order> found = Assert.Single(own.Items);
        Assert.Equal((ReadLevel.Session, added.ETag, added.ExpiresAt), (own.Level, found.ETag, found.ExpiresAt));
        Assert.Equal("bad", Assert.Single(own.Unreadable).Id);
        Assert.Equal(ReadLevel.BoundedStaleness, bounded.Level);
        Assert.InRange(bounded.Staleness!.Value, TimeSpan.Zero, Waiting.Hour);
        await Assert.ThrowsAsync<JsonException>(() =>
            new JsonCollection<Order>(store, _prefix).WithIndex("user", o => o.User).Index("user").GetPageAsync([]));
    }

    [Fact]
    public async Task A_token_continues_only_its_own_lookup()
    {
        JsonCollection<Order> orders = new JsonCollection<Order>(await cluster.ResetAsync(remote: false), _prefix)
            .WithIndex("user", o => o.User).WithIndex("other", o => o.User);
        await orders.CreateIndexesAsync();
        await Task.WhenAll("abc".Select(id => orders.AddAsync($"{id}", new("ann", 1))));
        JsonIndex<Order> index = orders.Index("user");
        string? token = (await index.GetPageAsync(["ann"], pageSize: 1)).ContinuationToken;

        Assert.Equal(2, (await index.GetPageAsync(["ann"], continuationToken: token)).Items.Count);
        foreach (Func<Task> refused in new Func<Task>[]
        {
            () => index.GetPageAsync(["bob"], continuationToken: token),
            () => index.GetPageAsync(["ann"], descending: true, continuationToken: token),
            () => orders.Index("other").GetPageAsync(["ann"], continuationToken: token),
            () => orders.GetPageAsync(10, token),
            () => index.GetPageAsync(["ann"], continuationToken: "x"),
        })
        {
            await Assert.ThrowsAsync<ArgumentException>("continuationToken", refused);
        }

        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => index.GetPageAsync([], pageSize: 0));
        await Assert.ThrowsAsync<InvalidOperationException>(() => index.GetAsync(["ann"]));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_token_continues_a_range_that_has_moved_and_stays_within_it(bool descending)
    {
        JsonCollection<Order> orders = new JsonCollection<Order>(await cluster.ResetAsync(remote: false), _prefix)
            .WithIndex("total", o => o.User, o => o.Total);
        await orders.CreateIndexesAsync();
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => orders.AddAsync($"{i}", new("ann", i))));
        JsonIndex<Order> index = orders.Index("total");
        string? token = (await index.GetPageAsync(["ann"], new() { From = 2, To = 8 }, descending, 2))
            .ContinuationToken;

        Assert.Equal(descending ? "543" : "45678", await NextAsync(3, 9));
        Assert.Equal("4", await NextAsync(4, 5));
        Assert.Equal(descending ? "10" : "", await NextAsync(0, 2));
        Assert.Equal(descending ? "" : "89", await NextAsync(8, 10));

        async Task<string> NextAsync(int from, int to) => string.Concat(
            (await index.GetPageAsync(["ann"], new() { From = from, To = to }, descending, 100, token)).Items
            .Select(item => item.Id));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Puts_fail_until_a_unique_index_is_enforced_and_duplicates_can_be_corrected(bool remote)
    {
        JsonCollection<Order> orders = new JsonCollection<Order>(await cluster.ResetAsync(remote), _prefix)
            .WithUniqueIndex("user", o => o.User, ignoreCase: true);
        JsonIndex<Order> index = orders.Index("user");
        orders.View.Indexes!.Waits.Limit = TimeSpan.Zero;
        foreach (string user in new[] { "ann", "Ann", "ANN" })
        {
            await orders.WithoutIndexes().AddAsync(user, new(user, 1));
        }

        await NotReadyAsync("CreateIndexesAsync", () => orders.AddAsync("bob", new("bob", 1)));
        await NotReadyAsync("CreateIndexesAsync", () => index.GetAsync(["ann"]));
        await orders.CreateIndexesAsync();
        await NotReadyAsync("GetProblemsAsync", () => orders.UpsertAsync("bob", new("bob", 1)));
        await NotReadyAsync("GetProblemsAsync", () => orders.UpdateAsync("ann", order => order with { Total = 2 }));
        await NotReadyAsync("GetProblemsAsync", () => orders.TransactAsync(tx =>
        {
            tx.Add(orders, "bob", new("bob", 1));
            return Task.FromResult(tx.Commit());
        }));

        JsonPage<Order> first = await index.GetProblemsAsync(2);
        JsonPage<Order> rest = await index.GetProblemsAsync(2, first.ContinuationToken);
        Assert.Equal(["ANN", "Ann", "ann"], first.Items.Concat(rest.Items).Select(item => item.Id));
        Assert.True((await orders.DeleteAsync("ANN", "*")).Succeeded);
        await orders.WithoutIndexes().UpdateAsync("Ann", order => order with { User = null });

        JsonWriteResult<Order>[] rivals =
            await Task.WhenAll("123".Select(id => orders.AddAsync($"{id}", new("bob", 1))));
        Assert.Equal([null, "user", "user"], rivals.Select(result => result.IndexName).Order());
        Assert.True((await orders.AddAsync("nobody", new(null, 1))).Succeeded);
        Assert.Equal("ann", (await index.GetAsync(["aNN"]))!.Id);
        Assert.Null(await index.GetAsync(["eve"]));
        await Assert.ThrowsAsync<ArgumentException>(() => index.GetAsync([null]));

        static async Task NotReadyAsync(string advice, Func<Task> call)
        {
            var error = await Assert.ThrowsAsync<KeyValueStoreException>(call);
            Assert.Equal((StoreError.IndexNotReady, true, "user"), (error.Error, error.IsSafeToRetry, error.IndexName));
            Assert.Contains(advice, error.Message);
        }
    }

    private sealed record Order(string? User, int? Total);
}
