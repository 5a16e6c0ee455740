using Replication;

namespace Recipes.Programs;

public static class StoreProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        await store.PutStringAsync("greeting", "hello");
        string? greeting = await store.GetStringAsync("greeting");
        Console.WriteLine(greeting); // hello
        // end
        return greeting;
    }
}
