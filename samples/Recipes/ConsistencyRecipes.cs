using Replication;

namespace Recipes;

public static class ConsistencyRecipes
{
    public static async Task<StorePosition> ReadFeedAsync(
        IKeyValueStore store, StorePosition position, TextWriter output)
    {
        ChangeQuery orders = new(KeyRange.Prefix("orders/"));
        ChangeBatch batch;
        do
        {
            batch = await store.ReadChangesAsync(orders.ContinueAfter(position));
            foreach (KeyValueChange change in batch.Changes)
            {
                output.WriteLine($"{(change.IsDelete ? "delete" : "put")} {change.Item.KeyAsString()}");
            }

            position = batch.Position; // save it to continue later
        }
        while (batch.HasMore);
        return position;
    }

    public static async Task WriteDurablyAsync(IKeyValueStore store)
    {
        await store.PutAsync("invoices/1", "paid", durability: WriteDurability.All);

        IKeyValueStore everywhere = store.WithDurability(WriteDurability.All);
        await everywhere.PutJsonAsync("orders/1", new Order("tea", 2));
    }

    public static async Task<bool> WriteTentativelyAsync(IKeyValueStore store, CancellationToken cancellationToken)
    {
        TentativeWrite write = await store.WriteTentativeAsync(
            new KeyValueTransaction().Then(TxnOperation.Increment("clicks")), cancellationToken);

        TentativeOutcome outcome = await store.WaitForOutcomeAsync(write, cancellationToken);
        bool counted = outcome.State == TentativeState.Committed;
        return counted;
    }

    public static async Task<string?> UseSessionAsync(IKeyValueStore store, IKeyValueStore otherReplica)
    {
        // snippet: session
        StoreSession session = new();
        await store.WithSession(session).PutStringAsync("cart/7", "tea");
        string text = session.Token.ToString();

        // In another process:
        IKeyValueStore view = otherReplica.WithSession(new StoreSession(SessionToken.Parse(text)));
        string? cart = await view.GetStringAsync("cart/7"); // "tea", or a later value
        // end
        return cart;
    }
}
