using Replication;

namespace Recipes.Programs;

public static class RetryProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        ClientSession session = await store.OpenSessionAsync(); // Keep it for many writes.
        RequestId request = session.Next();
        KeyValueTransaction deposit = new KeyValueTransaction().Then(TxnOperation.Increment("balance", 50));

        await store.CommitAsync(deposit, new() { Request = request }); // Suppose that this response is lost.
        await store.CommitAsync(deposit, new() { Request = request });
        session.Complete(request);
        await store.CloseSessionAsync(session);

        string? balance = await store.GetStringAsync("balance");
        Console.WriteLine(balance); // 50
        // end
        return balance;
    }
}
