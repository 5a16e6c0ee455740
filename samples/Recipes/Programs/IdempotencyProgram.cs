using Replication;

namespace Recipes.Programs;

public static class IdempotencyProgram
{
    public static async Task<string> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");
        JsonCollection<int> balances = new(store, "balances/");
        JsonCollection<int> receipts = new JsonCollection<int>(store, "receipts/").WithExpiry(TimeSpan.FromDays(1));

        async Task<int> DepositAsync(string account, int amount, string idempotencyKey)
        {
            string receiptId = $"{account}/{idempotencyKey}";
            JsonTransactionResult<int> result = await balances.TransactAsync(async tx =>
            {
                if (await tx.GetAsync(receipts, receiptId) is { } receipt)
                {
                    return tx.Commit(receipt.Value); // A repeat writes nothing, and gets the first answer.
                }

                int balance = ((await tx.GetAsync(balances, account))?.Value ?? 0) + amount;
                tx.Upsert(balances, account, balance);
                tx.Add(receipts, receiptId, balance);
                return tx.Commit(balance);
            });
            return result.Value;
        }

        int first = await DepositAsync("ada", 50, idempotencyKey: "a1");
        int repeat = await DepositAsync("ada", 50, idempotencyKey: "a1");
        int next = await DepositAsync("ada", 20, idempotencyKey: "b2");
        Console.WriteLine($"{first}, {repeat}, {next}"); // 50, 50, 70
        // end
        return $"{first}, {repeat}, {next}";
    }
}
