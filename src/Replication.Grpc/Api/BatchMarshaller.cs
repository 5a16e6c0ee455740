using System.Buffers;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Api;

/// <summary>A batch: its operations by <see cref="BatchOperations"/>, the rest by generated code.</summary>
internal sealed class BatchMarshaller() : ProtobufMarshaller<BatchRequest>(BatchRequest.Parser)
{
    public override int SizeOf(BatchRequest message) =>
        checked(base.SizeOf(message) + BatchOperations.SizeOf(message.ToSend));

    public override void Serialize(BatchRequest message, Span<byte> output)
    {
        int generated = base.SizeOf(message);
        base.Serialize(message, output[..generated]);
        BatchOperations.Write(message.ToSend, output[generated..]);
    }

    protected override BatchRequest Parse(ReadOnlySequence<byte> bytes)
    {
        BatchRequest request = new();
        request.Receive(bytes.ToArray());
        return request;
    }
}
