using Replication;

namespace Recipes;

public static class TransactionRecipes
{
    public static async Task<(long Requests, Order? Order)> UpdateAsync(IKeyValueStore store)
    {
        // snippet: update
        long requests = await store.IncrementAsync("requests/ada", ttl: TimeSpan.FromHours(1));

        Order? order = await store.UpdateJsonAsync<Order>(
            "orders/7", old => old is null ? new Order("tea", 1) : old with { Quantity = old.Quantity + 1 });
        // end
        return (requests, order);
    }
}
