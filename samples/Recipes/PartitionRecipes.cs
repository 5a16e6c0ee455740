using Replication;

namespace Recipes;

public static class PartitionRecipes
{
    public static async Task<string?> ReadOwnWriteAsync(PartitionedStore shop)
    {
        PartitionedStore session = shop.WithSession();
        await session.PutStringAsync("carts/7", "book");
        string token = session.GetSessionToken().ToString();

        // In another process:
        string? cart = await shop.WithSession(PartitionedPosition.Parse(token)).GetStringAsync("carts/7");
        return cart;
    }

    public static async Task WatchAsync(
        PartitionedStore shop, string? saved, Func<string, Task> saveAsync, CancellationToken stop)
    {
        PartitionedPosition? after = saved is null ? null : PartitionedPosition.Parse(saved);
        await foreach (var batch in shop.WatchAsync(KeyRange.Prefix("users/"), after, cancellationToken: stop))
        {
            foreach (KeyValueChange change in batch.Changes)
            {
                Console.WriteLine($"{change.Item.KeyAsString()} changed in partition {batch.Partition}");
            }

            await saveAsync(batch.Position.ToString()); // Also for a batch without changes.
        }
    }

    public static async Task ConsumeAsync(ReplicationClient client, CancellationToken stop)
    {
        // snippet: log
        PartitionedLog events = await client.OpenPartitionedLogAsync("events", stop);
        await events.AppendStringAsync("order-7", "placed", stop);
        await events.AppendStringAsync("order-7", "paid", stop);

        // Run this in several processes. Each gets a share of the partitions.
        await events.CreateConsumer("billing").RunAsync((partition, record, token) =>
        {
            Console.WriteLine($"{record.Headers[PartitionedLog.KeyHeader]}: {record.ReadString()}");
            return ValueTask.CompletedTask;
        }, stop);
        // end
    }
}
