using Google.Protobuf;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Budgeting;

/// <summary>The memory of a response until it is sent: its objects, and its bytes in the server's buffers.</summary>
internal static class ResponseCosts
{
    /// <summary>The objects of a key, record or change.</summary>
    public const int ItemBytes = 192;

    public static long Of(object? response) => response switch
    {
        GetResponse get => 2L * get.Value.Length,
        WriteResponse { Results.Count: 0 } => 0,
        ScanResponse { Encoded: { } items } => 2L * items.Length,

        // These lend the buffer of their source.
        ExportGroupResponse chunk => chunk.Data.Length,
        LinkFragment fragment => fragment.Data.Length,
        IMessage message => (2L * message.CalculateSize()) + (ItemBytes * CountItems(message)),
        _ => 0,
    };

    public static long Of(PipelinedAnswer answer) =>
        Of(answer.Get ?? answer.Write ?? answer.Txn ?? (object)answer.Range);

    /// <summary>Gets the cost of a batch, and of the one fragment of it that is being encoded and sent.</summary>
    public static long Of(ChangeBatch batch)
    {
        long bytes = 0;
        for (int i = 0; i < batch.Changes.Count; i++)
        {
            KeyValueChange change = batch.Changes[i];
            bytes += change.Item.Key.Length + change.Item.Value.Length + (change.Previous?.Value.Length ?? 0);
        }

        return OfChanges(bytes, batch.Changes.Count);
    }

    public static long OfChanges(long bytes, long count) =>
        bytes + (2 * Math.Min(bytes, KeyValuePage.MaxBytes)) + (ItemBytes * count);

    private static long CountItems(IMessage message) => message switch
    {
        ScanResponse page => page.Items.Count,
        LookupResponse lookup => lookup.Page.Items.Count,
        LogReadResponse page => page.Records.Sum(record => record.Headers is { } map ? 2 + map.Entries.Count : 1),
        ChangesResponse batch => batch.Changes.Count,
        WriteResponse write => write.Results.Count / 4,
        TxnResponse txn => CountItems(txn),
        _ => 0,
    };

    private static long CountItems(TxnResponse txn)
    {
        long items = txn.Results.Count / 2;
        for (int i = 0; i < txn.Results.Count; i++)
        {
            items += txn.Results[i].Items.Count;
        }

        return items;
    }
}
