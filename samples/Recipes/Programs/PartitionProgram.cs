using Replication;
using Replication.Hosting;

namespace Recipes.Programs;

public static class PartitionProgram
{
    public static async Task<string> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });

        await client.CreateStoreAsync("shop", GroupKind.KeyValueStore, new StoreLayout { Partitions = 12 });
        PartitionedStore shop = await client.OpenPartitionedStoreAsync("shop");
        await shop.PutStringAsync("users/ada", "Ada");

        // Keys with the same {tag} are in one partition, so they can change together.
        var order = new KeyValueTransaction()
            .Then(TxnOperation.Put("{order-7}/item", "book"), TxnOperation.Put("{order-7}/total", "30"));
        await shop.CommitAsync(order);

        List<string> values = await shop.EnumerateAsync().Select(item => item.ValueAsString()).ToListAsync();
        Console.WriteLine(string.Join(' ', values)); // Ada book 30
        // end
        return string.Join(' ', values);
    }
}
