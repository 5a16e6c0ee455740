using Replication;
using Replication.Hosting;

namespace Recipes.Programs;

public static class CatalogProgram
{
    public static async Task<bool> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });

        StoreInfo created = await client.CreateStoreAsync("invoices");
        await client.KeyValueStore("invoices").PutStringAsync("1", "paid");
        bool deleted = await client.DeleteStoreAsync("invoices", created.Id);
        Console.WriteLine(deleted); // True
        // end
        return deleted;
    }
}
