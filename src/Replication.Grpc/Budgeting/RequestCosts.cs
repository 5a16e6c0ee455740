using System.Buffers;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Budgeting;

/// <summary>Estimates the memory of a request before it is decoded. An empty item takes two bytes on the wire, and an
/// object in memory.</summary>
/// <param name="services">The port's services. Descriptors are slow to load, so the list should be lazy.</param>
internal sealed class RequestCosts(IEnumerable<ServiceDescriptor> services)
{
    /// <summary>A decoded message with its byte strings, and what the store makes of it.</summary>
    public const int ItemBytes = 192;

    // Protobuf's parser refuses deeper messages.
    private const int MaxDepth = 100;

    /// <summary>Gets the cost of a message's bytes: the decoded copy, and the command that is made from it.</summary>
    public static long OfBytes(long length) => 2 * length;

    /// <summary>Counts nested messages, elements of lists and unknown fields, up to the first malformed one.</summary>
    public static long CountItems(ReadOnlySequence<byte> message, MessageDescriptor? type)
    {
        SequenceReader<byte> reader = new(message);
        return CountItems(ref reader, reader.Length, type, depth: 0);
    }

    public long Of(string path, ReadOnlySequence<byte> message, bool isCompressed)
    {
        message = isCompressed ? Decompress(message) : message;
        return OfBytes(message.Length) + (ItemBytes * CountItems(message, TypeOf(path)));
    }

    private static long CountItems(ref SequenceReader<byte> reader, long end, MessageDescriptor? type, int depth)
    {
        (long items, int groups) = (0, 0);
        while (reader.Consumed < end)
        {
            uint tag = ReadVarint(ref reader);
            WireFormat.WireType wire = WireFormat.GetTagWireType(tag);
            FieldDescriptor? field = groups == 0 ? type?.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag)) : null;
            groups += wire == WireFormat.WireType.StartGroup ? 1 : wire == WireFormat.WireType.EndGroup ? -1 : 0;
            long length = Math.Min(ReadLength(ref reader, wire), reader.Remaining);
            long next = reader.Consumed + length;
            bool isBytes = field?.FieldType is FieldType.Bytes or FieldType.String;
            items += (field, wire) switch
            {
                ({ FieldType: FieldType.Message }, WireFormat.WireType.LengthDelimited) when depth < MaxDepth =>
                    1 + CountItems(ref reader, next, field.MessageType, depth + 1),
                ({ IsRepeated: true }, WireFormat.WireType.LengthDelimited) when !isBytes => 1 + (length / 8),
                ({ IsRepeated: false }, _) when wire == WireTypeOf(field.FieldType) => 0,
                _ => 1,
            };
            reader.Advance(Math.Max(0, next - reader.Consumed));
        }

        return items;
    }

    private static WireFormat.WireType WireTypeOf(FieldType type) => type switch
    {
        FieldType.Bytes or FieldType.String or FieldType.Message => WireFormat.WireType.LengthDelimited,
        FieldType.Double or FieldType.Fixed64 or FieldType.SFixed64 => WireFormat.WireType.Fixed64,
        FieldType.Float or FieldType.Fixed32 or FieldType.SFixed32 => WireFormat.WireType.Fixed32,
        _ => WireFormat.WireType.Varint,
    };

    // Returns how many bytes of a field are left to skip.
    private static long ReadLength(ref SequenceReader<byte> reader, WireFormat.WireType wire)
    {
        switch (wire)
        {
            case WireFormat.WireType.Varint:
                ReadVarint(ref reader);
                return 0;
            case WireFormat.WireType.LengthDelimited:
                return ReadVarint(ref reader);
            case WireFormat.WireType.Fixed64:
                return sizeof(long);
            case WireFormat.WireType.Fixed32:
                return sizeof(int);
            case WireFormat.WireType.StartGroup or WireFormat.WireType.EndGroup:
                return 0;
            default:
                return reader.Remaining;
        }
    }

    // Keeps the low 32 bits, as the parser does for tags and lengths.
    private static uint ReadVarint(ref SequenceReader<byte> reader)
    {
        uint value = 0;
        for (int shift = 0; reader.TryRead(out byte next); shift += 7)
        {
            value |= shift < 32 ? (uint)(next & 0x7F) << shift : 0;
            if (next < 0x80)
            {
                break;
            }
        }

        return value;
    }

    private static ReadOnlySequence<byte> Decompress(ReadOnlySequence<byte> message)
    {
        try
        {
            using MemoryStream plain = new BoundedGzip().Decompress(new MemoryStream(message.ToArray()));
            return new(plain.GetBuffer(), 0, (int)plain.Length);
        }
        catch (InvalidDataException)
        {
            // gRPC reports the damage, or the unknown encoding.
            return default;
        }
    }

    private MessageDescriptor? TypeOf(string path)
    {
        // Routing ignores case.
        const StringComparison Comparison = StringComparison.OrdinalIgnoreCase;
        return path.Split('/') is [_, var service, var method, ..]
            ? services.FirstOrDefault(each => each.FullName.Equals(service, Comparison))
                ?.Methods.FirstOrDefault(each => each.Name.Equals(method, Comparison))?.InputType
            : null;
    }
}
