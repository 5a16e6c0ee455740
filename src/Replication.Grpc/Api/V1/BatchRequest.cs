using Google.Protobuf;
using Replication.Grpc.Wire;
using Replication.Kv;

namespace Replication.Grpc.Api.V1;

/// <content>The operations in the store's own types. Only <see cref="BatchMarshaller"/> and
/// <see cref="PipelinedCallMarshaller"/> know them; these leave <see cref="Operations"/> empty.</content>
internal sealed partial class BatchRequest
{
    /// <summary>Gets what a client sends.</summary>
    public KeyValueOperation[] ToSend { get; init; } = [];

    /// <summary>Gets what a node has received.</summary>
    public KeyValueBatch Received => field ??= new KeyValueBatch();

    /// <summary>Gets the first received operation that this version doesn't know; null if there is none.</summary>
    public (int Position, int Kind)? Unknown { get; private set; }

    /// <summary>Takes in the fields of a request.</summary>
    /// <param name="bytes">The request, or a part of it; kept.</param>
    public void Receive(ReadOnlyMemory<byte> bytes)
    {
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
}
