using Replication;

namespace Recipes;

public static class WatchRecipes
{
    public static async Task MirrorAsync(
        IKeyValueStore store, Action<IReadOnlyList<KeyValueItem>> load, Action<IReadOnlyList<KeyValueChange>> apply,
        CancellationToken stop)
    {
        // snippet: mirror
        KeyRange orders = KeyRange.Prefix("orders/");
        StorePosition position = default;
        await foreach (KeyValuePage page in store.EnumeratePagesAsync(new RangeQuery(orders), cancellationToken: stop))
        {
            load(page.Items);
            position = page.Position;
        }

        await foreach (ChangeBatch batch in store.WatchAsync(new ChangeQuery(orders).ContinueAfter(position), stop))
        {
            apply(batch.Changes); // whole transactions
        }
        // end
    }
}
