using System.Text.Json;
using Replication;

namespace Recipes;

public static class StoreRecipes
{
    public static async Task<(Order? Order, bool Existed)> UseAsync(IKeyValueStore store, TextWriter output)
    {
        // snippet: usage
        await store.PutJsonAsync("orders/1", new Order("tea", 2));
        Order? order = await store.GetJsonAsync<Order>("orders/1"); // null if absent

        await foreach (var (key, value) in store.EnumerateJsonAsync<Order>("orders/"))
        {
            output.WriteLine($"{key}: {value}");
        }

        bool existed = await store.DeleteAsync("orders/1");
        // end
        return (order, existed);
    }

    public static async Task IncrementAsync(IKeyValueStore store)
    {
        byte[] key = "visits"u8.ToArray();
        KeyValueWriteResult result;
        do
        {
            KeyValueReadResult read = await store.GetAsync(key);
            int visits = read.Found ? JsonSerializer.Deserialize<int>(read.Value.Span) : 0;
            result = await store.WriteAsync(new KeyValueBatch()
                .RequireVersion(key, read.Version) // an absent key has version 0
                .Put(key, JsonSerializer.SerializeToUtf8Bytes(visits + 1)));
        }
        while (result.Outcome == WriteOutcome.ConditionFailed);
    }
}
