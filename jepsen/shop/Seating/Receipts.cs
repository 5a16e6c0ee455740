using Replication;

namespace ShopService.Seating;

/// <summary>Counts the receipts of each order in another store, which a failover cuts at its own point.</summary>
internal sealed class Receipts(Inbox inbox, JsonCollection<int> receipts) : ILogHandler
{
    public const string Store = "receipts";

    public async ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
    {
        if (record.Headers[OutboxEvent.TypeHeader] != "placed")
        {
            return;
        }

        string order = record.ReadJson<string>()!;
        await inbox.TransactAsync(record, order, async tx =>
        {
            string id = $"{{{order}}}";
            tx.Upsert(receipts, id, ((await tx.GetAsync(receipts, id))?.Value ?? 0) + 1);
            return tx.Commit();
        }, cancellationToken);
    }
}
