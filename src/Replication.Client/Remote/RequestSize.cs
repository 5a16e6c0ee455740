using Google.Protobuf;
using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Remote;

/// <summary>Refuses a request that no node would receive. A node names its own limits for any smaller one.</summary>
internal static class RequestSize
{
    /// <summary>Tells whether a request takes its turn in an <see cref="UploadQueue"/>. An oversized one is refused
    /// without a wait.</summary>
    public static bool IsUpload(int bytes) =>
        bytes is > Primitives.WriteWindow.SmallBytes and <= BoundedGzip.MaxMessageBytes;

    /// <exception cref="ArgumentException">The request exceeds the message limit.</exception>
    public static void Check(IMessage request)
    {
        int bytes = request.CalculateSize();
        if (bytes > BoundedGzip.MaxMessageBytes)
        {
            throw new ArgumentException(ExplainValue(request) ?? ExplainTotal(request, bytes));
        }
    }

    /// <summary>Explains the message limit itself, which is all that a node can tell of an unread request.</summary>
    public static string Explain(long bytes) =>
        $"The request has {bytes} bytes; a node accepts at most {BoundedGzip.MaxMessageBytes} in one message. Send "
        + "fewer or smaller keys, values and arguments.";

    private static string ExplainTotal(IMessage request, int bytes) => request switch
    {
        BatchRequest or CommitBatchRequest =>
            $"The batch has {bytes} bytes encoded; {SizeLimits.AnyBatchLimit}. Split the batch.",
        TxnRequest => $"The transaction has {bytes} bytes; {SizeLimits.AnyBatchLimit}. Split the transaction.",
        _ => Explain(bytes),
    };

    private static string? ExplainValue(IMessage request) => request switch
    {
        PutRequest put => ExplainValue(put.Value),
        AppendRequest append => ExplainValue(append.Suffix),
        CompareAndSetRequest swap => ExplainValue(swap.Value) ?? ExplainValue(swap.Expected, "The expected value"),
        CommitBatchRequest commit => ExplainValue(commit.Batch),
        BatchRequest { Operations: [var only] } => ExplainValue(only.Value),
        BatchRequest batch => batch.Operations
            .Select((operation, i) => ExplainValue(operation.Value, $"The value of operation {i}"))
            .FirstOrDefault(problem => problem is not null),
        TxnRequest transaction => transaction.Then.Concat(transaction.Otherwise)
            .Select(operation => ExplainValue(operation.Put?.Value ?? operation.PutUntil?.Value))
            .Concat(transaction.Conditions.Select(condition => ExplainValue(condition.Value, "The expected value")))
            .FirstOrDefault(problem => problem is not null),
        _ => null,
    };

    private static string? ExplainValue(ByteString? value, string subject = "The value") =>
        value is { Length: > Kv.Machine.KeyValueFormat.ValueBytesMax and int bytes }
            ? $"{subject} has {bytes} bytes; {SizeLimits.OfValue("value", bytes, limit: null)}"
            : null;
}
