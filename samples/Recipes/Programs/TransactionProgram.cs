using Replication;

namespace Recipes.Programs;

public static class TransactionProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        TransactionResult result = await store.CommitAsync(new KeyValueTransaction()
            .If(TxnCondition.Absent("seats/12"))
            .Then(TxnOperation.Put("seats/12", "ada"), TxnOperation.Increment("sold"))
            .Else(TxnOperation.Get("seats/12")));

        string answer = result.Succeeded
            ? "reserved"
            : $"taken by {result.Results[0].Items[0].ValueAsString()}";
        Console.WriteLine(answer); // reserved
        // end
        return answer;
    }
}
