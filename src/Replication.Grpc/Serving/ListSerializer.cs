using System.Buffers;
using Google.Protobuf;
using Grpc.Core;

namespace Replication.Grpc.Serving;

/// <summary>Serializes a message together with items that the store has encoded for it.</summary>
internal static class ListSerializer
{
    public static void Write(IMessage message, EncodedItems? items, SerializationContext context)
    {
        context.SetPayloadLength(message.CalculateSize() + (items?.Length ?? 0));
        IBufferWriter<byte> output = context.GetBufferWriter();
        message.WriteTo(output);
        if (items is not null)
        {
            foreach (ReadOnlyMemory<byte> part in items.Drain())
            {
                output.Write(part.Span);
            }
        }

        context.Complete();
    }
}
