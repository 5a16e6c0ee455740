using Google.Protobuf;
using Replication.Grpc.Wire;
using Replication.Kv;

namespace Replication.Grpc.Api.V1;

/// <content>The operations in the store's own types. Only <see cref="BatchMarshaller"/> and
/// <see cref="PipelinedCallMarshaller"/> know them; these leave <see cref="Operations"/> empty.</content>
internal sealed partial class BatchRequest
{
    // What is counted was not checked yet.
    private const int CapacityMax = 1024;

    private KeyValueBatch? _received;

    /// <summary>Gets what a client sends.</summary>
    public KeyValueOperation[] ToSend { get; init; } = [];

    /// <summary>Gets what a node has received.</summary>
    public KeyValueBatch Received => _received ??= new KeyValueBatch();

    /// <summary>Gets the first received operation that this version doesn't know; null if there is none.</summary>
    public (int Position, int Kind)? Unknown { get; private set; }

    /// <summary>Takes in the fields of a request.</summary>
    /// <param name="bytes">The request, or a part of it; kept.</param>
    public void Receive(ReadOnlyMemory<byte> bytes)
    {
        _received ??= CountOperations(bytes) is > 0 and int count ? new KeyValueBatch(count) : null;
        for (ProtobufFields fields = new(bytes); fields.MoveNext();)
        {
            if (fields.Tag != BatchOperations.Tag)
            {
                this.MergeFrom(fields.Whole);
            }
            else if (!BatchOperations.TryRead(fields.Content, Received, out int kind))
            {
                Unknown ??= (Received.Operations.Count, kind);
            }
        }
    }

    private static int CountOperations(ReadOnlyMemory<byte> bytes)
    {
        int count = 0;
        for (ProtobufFields fields = new(bytes); count < CapacityMax && fields.MoveNext();)
        {
            count += fields.Tag == BatchOperations.Tag ? 1 : 0;
        }

        return count;
    }
}
