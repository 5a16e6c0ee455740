using System.Numerics;

namespace Replication.AspNetCore.Tests;

public sealed class JsonHelperTests
{
    [Fact]
    public async Task Types_that_have_only_fields_keep_their_values()
    {
        await using LocalStore store = await LocalStore.CreateInMemoryAsync();

        Assert.Equal("""{"item1":"tea","item2":2}""", await RoundTripAsync(("tea", 2)));
        await RoundTripAsync((1, 2, 3, 4, 5, 6, 7, 8, (9, "ten")));
        await RoundTripAsync<(int, int)?>((1, 2));
        await RoundTripAsync(Tuple.Create(new Vector2(1, 2), (3, 4)));
        Assert.Equal("""{"item":"tea","quantity":2}""", await RoundTripAsync(new Order("tea", 2)));

        async Task<string?> RoundTripAsync<T>(T value)
        {
            await store.PutJsonAsync("key", value);
            Assert.Equal(value, await store.GetJsonAsync<T>("key"));
            return await store.GetStringAsync("key");
        }
    }

    [Fact]
    public async Task The_keys_of_the_library_are_skipped_unless_they_are_asked_for()
    {
        await using LocalStore store = await LocalStore.CreateInMemoryAsync();
        long first = (await store.PutAsync("_cache/own", "2")).Revision;
        await new KeyValueCache(store).SetAsync("a", "3"u8.ToArray(), new());
        await using var held = await store.AcquireLockAsync("job");
        await using var led = await store.CampaignAsync("job", "7");
        await store.PutJsonAsync("_locksmith", 1);
        await new Inbox(store, "billing").TransactAsync(new() { Position = 1 }, tx => Task.FromResult(tx.Commit()));
        await new JsonCollection<int>(store, "_handled/").AddAsync("own", 4);

        Assert.Equal(
            ["_cache/own", "_handled/own", "_locksmith"],
            await store.EnumerateJsonAsync<int>().Select(at => at.Key).ToListAsync());
        Assert.Equal("_locksmith", (await store.WatchPrefixJsonAsync<int>("_", first).FirstAsync()).Key);
        await Assert.ThrowsAsync<System.Text.Json.JsonException>(
            () => store.EnumerateJsonAsync<int>("_cache/").CountAsync().AsTask());
    }

    [Fact]
    public async Task Transactions_and_watches_are_typed()
    {
        await using LocalStore store = await LocalStore.CreateInMemoryAsync();

        var create = new KeyValueTransaction()
            .If(TxnCondition.Absent("orders/1"))
            .ThenPutJson("orders/1", new Order("tea", 2))
            .Else(TxnOperation.Get("orders/1"));
        var result = (await store.CommitAsync(create)).EnsureCommitted();
        Order? existing = result.Succeeded ? null : result.Results[0].Items[0].ValueAsJson<Order>();
        TransactionResult again = await store.CommitAsync(create.ElsePutJson("conflicts", 1));
        await store.DeleteAsync("orders/1");

        Assert.Null(existing);
        Assert.Equal(new Order("tea", 2), again.Results[0].Items[0].ValueAsJson<Order>());
        Assert.Equal(1, (await store.GetAsync("conflicts")).ValueAsJson<int>());
        Assert.Null((await store.GetAsync("orders/1")).ValueAsJson<Order>());
        var changes = await store.WatchKeyJsonAsync<Order>("orders/1", result.Revision).Take(2).ToListAsync();
        Assert.Equal((new Order("tea", 2), result.Revision), (changes[0].Value, changes[0].Revision));
        Assert.True(changes[1] is { IsDelete: true, Value: null, Key: "orders/1" });
    }

    private sealed record Order(string Item, int Quantity);
}
