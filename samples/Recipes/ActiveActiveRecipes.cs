using Replication;
using Replication.Geo;
using Replication.Kv;

namespace Recipes;

public static class ActiveActiveRecipes
{
    public static async Task<string?> LinkAndWriteAsync(GroupLinks links, IKeyValueStore store, Uri east)
    {
        // snippet: link
        await links.CreateActiveActiveAsync(new ActiveActiveLink("global", new ClusterAddress([east]),
            [new("profiles/", MergeType.Register), new("views/", MergeType.Counter), new("carts/", MergeType.Set)]));

        await store.IncrementAsync("views/home");
        await store.PutAsync("carts/ada/book", ""); // adds a member; DeleteAsync removes it
        TransactionResult write = await store.PutAsync("profiles/ada", "London");
        string? city = await store.GetStringAsync("profiles/ada", ReadConsistency.Session(write.SessionToken));
        // end
        return city;
    }
}
