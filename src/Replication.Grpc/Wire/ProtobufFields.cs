using Google.Protobuf;

namespace Replication.Grpc.Wire;

/// <summary>Walks over the fields of a protobuf message and copies nothing.</summary>
/// <param name="message">The message.</param>
internal ref struct ProtobufFields(ReadOnlyMemory<byte> message)
{
    private readonly ReadOnlySpan<byte> _bytes = message.Span;
    private int _start;
    private int _content;
    private int _end;

    /// <summary>Gets number and wire type of the field.</summary>
    public uint Tag { get; private set; }

    /// <summary>Gets its value, if that is a varint.</summary>
    public ulong Varint { get; private set; }

    /// <summary>Gets its value, if that is length-delimited.</summary>
    public readonly ReadOnlyMemory<byte> Content => message[_content.._end];

    /// <summary>Gets all of it, with the tag: a message of one field.</summary>
    public readonly ReadOnlySpan<byte> Whole => _bytes[_start.._end];

    /// <summary>Goes to the next field.</summary>
    /// <returns>False at the end.</returns>
    /// <exception cref="RpcException">It is cut short, or no field of proto3.</exception>
    public bool MoveNext()
    {
        _start = _end;
        if (_end == _bytes.Length)
        {
            return false;
        }

        ulong tag = ReadVarint();
        Tag = tag is >= 1 << 3 and <= uint.MaxValue ? (uint)tag : throw Malformed();
        switch (WireFormat.GetTagWireType(Tag))
        {
            case WireFormat.WireType.Varint:
                Varint = ReadVarint();
                break;
            case WireFormat.WireType.LengthDelimited:
                Skip(ReadVarint());
                break;
            case WireFormat.WireType.Fixed32:
                Skip(sizeof(uint));
                break;
            case WireFormat.WireType.Fixed64:
                Skip(sizeof(ulong));
                break;
            default:
                throw Malformed();
        }

        return true;
    }

    private ulong ReadVarint()
    {
        ulong value = 0;
        for (int shift = 0; shift < 64 && _end < _bytes.Length; shift += 7)
        {
            byte next = _bytes[_end++];
            value |= (ulong)(next & 0x7F) << shift;
            if (next < 0x80)
            {
                return value;
            }
        }

        throw Malformed();
    }

    private void Skip(ulong count)
    {
        _content = _end;
        _end += count <= (ulong)(_bytes.Length - _end) ? (int)count : throw Malformed();
    }

    private readonly RpcException Malformed() => new(
        StatusCode.Internal,
        $"The message isn't valid protobuf: no whole field begins at byte {_start} of {_bytes.Length}.");
}
