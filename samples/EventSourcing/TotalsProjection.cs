using Replication;

namespace EventSourcing;

internal sealed record Order(string Item, int Quantity);

internal sealed class TotalsProjection(IKeyValueStore store) : ILogHandler
{
    public async ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
    {
        Order order = record.ReadJson<Order>()!;

        // The total and the position change together, so a second delivery changes nothing.
        // Values compare as bytes, hence the leading zeros.
        KeyValueTransaction transaction = new KeyValueTransaction()
            .If(TxnCondition.Value("position", TxnComparison.Greater, $"{record.Position - 1:D19}"))
            .Else(
                TxnOperation.Increment($"totals/{order.Item}", order.Quantity),
                TxnOperation.Put("position", $"{record.Position:D19}"));
        await store.CommitAsync(transaction, cancellationToken: cancellationToken);
    }
}
