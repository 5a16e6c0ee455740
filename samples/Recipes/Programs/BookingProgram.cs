using Replication;

namespace Recipes.Programs;

public static class BookingProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");
        JsonCollection<string> holds = new(store, "holds/"), tickets = new(store, "tickets/");
        await holds.WithExpiry(TimeSpan.FromMinutes(10)).UpsertAsync("12", "ada");

        JsonTransactionResult result = await tickets.TransactAsync(async tx =>
        {
            if (await tx.GetAsync(holds, "12") is not { Value: "ada" })
            {
                return tx.Abort("The hold has expired.");
            }

            tx.Delete(holds, "12");
            tx.Add(tickets, "12", "ada");
            return tx.Commit();
        });
        Console.WriteLine(result.Status); // Succeeded
        // end
        return $"{result.Status}";
    }
}
