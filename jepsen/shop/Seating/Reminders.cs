using Replication;

namespace ShopService.Seating;

/// <summary>The message of an order.</summary>
/// <param name="Order">The order's id.</param>
/// <param name="NotBefore">When its delay ends at the earliest. All instances have the same clock.</param>
internal sealed record Reminder(string Order, DateTimeOffset NotBefore);

/// <summary>Records each reminder with how many milliseconds it was late. The key is new in every run, so only the
/// queue can prevent a second effect.</summary>
internal sealed class Reminders(JsonCollection<double> sent) : IQueueHandler<Reminder>
{
    public static void Enqueue(JsonTransaction transaction, JsonQueue<Reminder> queue, string order)
    {
        // Some wait across a fault, and some are finished before it.
        TimeSpan delay = TimeSpan.FromMilliseconds(Random.Shared.GetItems([0, 300, 3000], 1)[0]);
        string? id = Random.Shared.Next(2) == 0 ? order : null;
        transaction.Enqueue(queue, new(order, DateTimeOffset.UtcNow + delay), id, delay);
    }

    public async ValueTask HandleAsync(QueueMessage<Reminder> message, CancellationToken cancellationToken)
    {
        double late = (DateTimeOffset.UtcNow - message.Value.NotBefore).TotalMilliseconds;
        await sent.TransactAsync(
            tx =>
            {
                tx.Add(sent, $"{message.Value.Order}/{Guid.NewGuid():N}", late);
                tx.Complete(message);
                return Task.FromResult(tx.Commit());
            },
            cancellationToken);
    }
}
