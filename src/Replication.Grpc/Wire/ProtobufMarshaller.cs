using System.Buffers;
using Google.Protobuf;

namespace Replication.Grpc.Wire;

/// <summary>Protobuf messages; bytes that aren't one are <see cref="StatusCode.Internal"/>.</summary>
internal class ProtobufMarshaller<T>(MessageParser<T> parser) : Marshaller<T>
    where T : class, IMessage<T>
{
    public override int SizeOf(T message) => message.CalculateSize();

    public override void Serialize(T message, Span<byte> output) => message.WriteTo(output);

    public sealed override T Deserialize(ReadOnlySequence<byte> bytes)
    {
        try
        {
            return Parse(bytes);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new RpcException(new Status(StatusCode.Internal, "The message isn't valid protobuf: " + e.Message),
                null, e);
        }
    }

    /// <summary>Reads a message; the bytes are lent.</summary>
    protected virtual T Parse(ReadOnlySequence<byte> bytes) => parser.ParseFrom(bytes);
}
