using Replication;
using Replication.Kv;

namespace Recipes;

public static class TransactionRecipes
{
    public static async Task<string> ReserveAsync(IKeyValueStore store, string user)
    {
        // snippet: transaction
        TransactionResult result = await store.CommitAsync(new KeyValueTransaction()
            .If(TxnCondition.Absent("seats/12"))
            .Then(TxnOperation.Put("seats/12", user), TxnOperation.Increment("sold"))
            .Else(TxnOperation.Get("seats/12")));

        string owner = result.EnsureCommitted().Succeeded ? user : result.Results[0].Items[0].ValueAsString();
        // end
        return owner;
    }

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
