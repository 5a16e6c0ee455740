using System.Buffers;
using System.Text;
using MessagePack;

namespace Replication.Codecs;

/// <summary>Reads untrusted MessagePack, and rejects what the formats forbid.</summary>
/// <remarks>
/// Replicas of every release must reject the same commands, at the same value. The package's reader accepts invalid
/// UTF-8 and nil in place of binary, copies binary values, and must be disposed. So this one uses only its primitives.
/// Bad input always throws <see cref="MessagePackSerializationException"/>.
/// </remarks>
internal ref struct StrictReader
{
    // The longest integer or header.
    private const int TokenBytesMax = 9;

    private readonly long _length;
    private ReadOnlyMemory<byte> _segment;

    // The end of _segment. It is empty only at the end of the input.
    private ReadOnlySpan<byte> _unread;

    // The input after _segment.
    private ReadOnlySequence<byte> _later;
    private long _laterLength;

    public StrictReader(ReadOnlyMemory<byte> source)
    {
        _length = source.Length;
        _segment = source;
        _unread = source.Span;
    }

    public StrictReader(in ReadOnlySequence<byte> source)
        : this(source.First)
    {
        if (!source.IsSingleSegment)
        {
            _length = source.Length;
            ContinueWith(source);
        }
    }

    public readonly long Consumed => _length - Remaining;

    public readonly long Remaining => _unread.Length + _laterLength;

    public readonly bool End => _unread.IsEmpty;

    public readonly byte NextCode => End ? throw Truncated("a value") : _unread[0];

    public readonly MessagePackType NextMessagePackType => MessagePackCode.ToMessagePackType(NextCode);

    private readonly ReadOnlySpan<byte> Token =>
        _laterLength == 0 || _unread.Length >= TokenBytesMax ? _unread : Copy((int)Math.Min(TokenBytesMax, Remaining));

    public bool TryReadNil()
    {
        if (_unread is not [MessagePackCode.Nil, ..])
        {
            return false;
        }

        Advance(1);
        return true;
    }

    public void ReadNil()
    {
        if (!TryReadNil())
        {
            throw Unexpected("nil");
        }
    }

    public bool ReadBoolean()
    {
        DecodeResult result = MessagePackPrimitives.TryReadBoolean(_unread, out bool value, out int size);
        Pass(result, size, MessagePackType.Boolean, "a boolean");
        return value;
    }

    public long ReadInt64()
    {
        DecodeResult result = MessagePackPrimitives.TryReadInt64(Token, out long value, out int size);
        Pass(result, size, MessagePackType.Integer, "a whole number");
        return value;
    }

    public ulong ReadUInt64()
    {
        DecodeResult result = MessagePackPrimitives.TryReadUInt64(Token, out ulong value, out int size);
        Pass(result, size, MessagePackType.Integer, "a whole number");
        return value;
    }

    public byte ReadByte() => (byte)ReadInRange(byte.MinValue, byte.MaxValue);

    public int ReadInt32() => (int)ReadInRange(int.MinValue, int.MaxValue);

    public long ReadInRange(long min, long max)
    {
        long value = ReadInt64();
        return value >= min && value <= max ? value : throw OutOfRange("before");
    }

    /// <summary>Reads an element count, which is never more than the remaining bytes.</summary>
    public int ReadArrayHeader()
    {
        DecodeResult result = MessagePackPrimitives.TryReadArrayHeader(Token, out int count, out int size);
        Pass(result, size, MessagePackType.Array, "an array");
        return count <= Remaining ? count : throw Truncated("an array");
    }

    /// <summary>Reads a string, or null for nil.</summary>
    public string? ReadString()
    {
        if (TryReadNil())
        {
            return null;
        }

        long start = Consumed;
        DecodeResult result = MessagePackPrimitives.TryReadStringHeader(Token, out int length, out int size);
        Pass(result, size, MessagePackType.String, "a text");
        if (length > Remaining)
        {
            throw Truncated("a text");
        }

        try
        {
            return StrictText.Utf8.GetString(Take(length).Span);
        }
        catch (DecoderFallbackException error)
        {
            throw new MessagePackSerializationException($"The text at offset {start} is not valid UTF-8.", error);
        }
    }

    /// <summary>Reads a binary value as a slice of the input, or as a copy if it spans segments.</summary>
    public ReadOnlyMemory<byte> ReadBytesMemory() => Take(ReadBinHeader());

    /// <inheritdoc cref="ReadBytesMemory"/>
    public ReadOnlySpan<byte> ReadBytesSpan() => ReadBytesMemory().Span;

    /// <summary>Reads a binary value into a new array.</summary>
    public byte[] ReadBytesArray()
    {
        int length = ReadBinHeader();
        byte[] bytes = length == 0 ? [] : Copy(length);
        Advance(length);
        return bytes;
    }

    /// <summary>Copies a binary value into memory of its length, which a function provides.</summary>
    public Memory<byte> ReadBytesInto<TState>(Func<int, TState, Memory<byte>> allocate, TState state)
    {
        int length = ReadBinHeader();
        Memory<byte> bytes = length == 0 ? default : allocate(length, state);
        CopyTo(bytes.Span);
        Advance(length);
        return bytes;
    }

    /// <summary>Skips a binary value and returns the length of its content.</summary>
    public int SkipBytes()
    {
        int length = ReadBinHeader();
        Advance(length);
        return length;
    }

    private int ReadBinHeader()
    {
        DecodeResult result = MessagePackPrimitives.TryReadBinHeader(Token, out int length, out int size);
        Pass(result, size, MessagePackType.Binary, "bytes");
        return length <= Remaining ? length : throw Truncated("bytes");
    }

    private void Pass(DecodeResult result, int size, MessagePackType type, string expected)
    {
        if (result != DecodeResult.Success)
        {
            throw Failure(result, type, expected);
        }

        Advance(size);
    }

    private ReadOnlyMemory<byte> Take(int length)
    {
        ReadOnlyMemory<byte> bytes =
            length <= _unread.Length ? _segment.Slice(_segment.Length - _unread.Length, length) : Copy(length);
        Advance(length);
        return bytes;
    }

    private readonly byte[] Copy(int length)
    {
        byte[] bytes = GC.AllocateUninitializedArray<byte>(length);
        CopyTo(bytes);
        return bytes;
    }

    private readonly void CopyTo(Span<byte> bytes)
    {
        int first = Math.Min(bytes.Length, _unread.Length);
        _unread[..first].CopyTo(bytes);
        if (bytes.Length > first)
        {
            _later.Slice(0, bytes.Length - first).CopyTo(bytes[first..]);
        }
    }

    private void Advance(int count)
    {
        if (_laterLength == 0 || count < _unread.Length)
        {
            _unread = _unread[count..];
        }
        else
        {
            ContinueWith(_later.Slice(count - _unread.Length));
        }
    }

    private void ContinueWith(ReadOnlySequence<byte> rest)
    {
        SequencePosition next = rest.Start;
        while (rest.TryGet(ref next, out _segment) && _segment.IsEmpty)
        {
            // A sequence may have empty segments.
        }

        _unread = _segment.Span;
        _later = rest.Slice(_segment.Length);
        _laterLength = _later.Length;
    }

    // The package also reports a mismatch for a number that does not fit, and for a length above int.MaxValue.
    private readonly MessagePackSerializationException Failure(
        DecodeResult result, MessagePackType type, string expected) =>
        End || NextMessagePackType != type ? Unexpected(expected)
        : result == DecodeResult.TokenMismatch && type == MessagePackType.Integer ? OutOfRange("at")
        : Truncated(expected);

    private readonly MessagePackSerializationException Unexpected(string expected) => End
        ? Truncated(expected)
        : new($"Expected {expected} but found 0x{NextCode:x2} ({NextMessagePackType}) before offset {Consumed + 1}.");

    private readonly MessagePackSerializationException OutOfRange(string place) =>
        new($"The number {place} offset {Consumed} does not fit the requested type.");

    private readonly MessagePackSerializationException Truncated(string expected) =>
        new($"The data is cut short: expected {expected}, but the input ends at offset {_length}.");
}
