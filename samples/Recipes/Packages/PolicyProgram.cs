using Replication;
using Replication.Access;

namespace Recipes.Packages;

public static class PolicyProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");
        await store.PutStringAsync("orders/42", """{"item":"tea","card":"4111"}""");

        await using AccessController access = new(AccessPolicy.Parse("""
            version: 1
            principals:
              support: [{subject: ana}]
            rules:
              - {principals: [support], stores: [kv], prefixes: [orders/], allow: [read], mask: [card]}
            """));
        AuthorizedStore asAna = new(store, access, new Principal { Subject = "ana" });
        string? order = await asAna.GetStringAsync("orders/42");
        Console.WriteLine(order); // The card is masked. A write would throw AccessDeniedException.
        // end
        return order;
    }
}
