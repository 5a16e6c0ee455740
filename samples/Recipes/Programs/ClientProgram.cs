using Replication;

namespace Recipes.Programs;

public static class ClientProgram
{
    public static async Task<long> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new ReplicationClientOptions
        {
            Endpoints = { node }, // List several in production. The client discovers the other members.
            CallTimeout = TimeSpan.FromSeconds(30),
        });

        IKeyValueStore store = client.KeyValueStore("kv");
        long visits = await store.IncrementAsync("visits");
        Console.WriteLine(visits); // 1
        // end
        return visits;
    }
}
