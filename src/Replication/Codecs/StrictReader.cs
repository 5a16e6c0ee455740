using System.Buffers;
using System.Text;
using MessagePack;

namespace Replication.Codecs;

/// <summary>Reads untrusted input with <see cref="MessagePackReader"/> and rejects what the formats forbid.</summary>
/// <remarks>
/// <para>
/// Replicas of every release must reject the same commands. The package alone would accept invalid UTF-8, a string or
/// nil in place of binary, and counts above <see cref="int.MaxValue"/>.
/// </para>
/// <para>
/// Bad input always throws <see cref="MessagePackSerializationException"/>. The package's other exceptions are
/// translated here and not by callers, which could mistake a storage failure for a malformed command.
/// </para>
/// </remarks>
internal ref struct StrictReader
{
    private const string Integer = "a whole number";
    private const string Binary = "bytes";
    private const string Text = "a text";

    // Empty if the input has several segments.
    private readonly ReadOnlyMemory<byte> _contiguous;
    private readonly long _length;
    private MessagePackReader _reader;

    public StrictReader(ReadOnlyMemory<byte> source)
    {
        _contiguous = source;
        _length = source.Length;
        _reader = new MessagePackReader(source);
    }

    public StrictReader(in ReadOnlySequence<byte> source)
    {
        _contiguous = source.IsSingleSegment ? source.First : default;
        _length = source.Length;
        _reader = source.IsSingleSegment ? new MessagePackReader(_contiguous) : new MessagePackReader(in source);
    }

    private delegate T ValueReader<T>(ref MessagePackReader reader);

    public long Consumed => _reader.Consumed;

    public long Remaining => _length - _reader.Consumed;

    public bool End => _reader.End;

    public byte NextCode => _reader.End ? throw Truncated("a value") : _reader.NextCode;

    public MessagePackType NextMessagePackType => MessagePackCode.ToMessagePackType(NextCode);

    public bool TryReadNil() => !_reader.End && _reader.TryReadNil();

    public Nil ReadNil() => Read(static (ref r) => r.ReadNil(), "nil");

    public bool ReadBoolean() => Read(static (ref r) => r.ReadBoolean(), "a boolean");

    public ulong ReadUInt64() => Read(static (ref r) => r.ReadUInt64(), Integer);

    public byte ReadByte() => (byte)ReadInRange(byte.MinValue, byte.MaxValue);

    public int ReadInt32() => (int)ReadInRange(int.MinValue, int.MaxValue);

    public long ReadInRange(long min, long max)
    {
        long value = ReadInt64();
        return value >= min && value <= max ? value : throw OutOfRange();
    }

    // Integers, array headers and binary values are read for every put, so they avoid the delegate call.
    public long ReadInt64()
    {
        try
        {
            return _reader.ReadInt64();
        }
        catch (Exception error) when (IsBadInput(error))
        {
            throw Translate(error, Integer);
        }
    }

    /// <summary>Reads an element count, which is never more than the remaining bytes.</summary>
    public int ReadArrayHeader()
    {
        int count;
        try
        {
            // The package's ReadArrayHeader also counts the elements of earlier arrays. It would fail sooner than
            // release 0.1 does, which changes the replicated result of a malformed batch.
            count = _reader.TryReadArrayHeader(out int announced) ? announced : -1;
        }
        catch (Exception error) when (IsBadInput(error))
        {
            throw Translate(error, "an array");
        }

        return count >= 0 && count <= Remaining ? count : throw Truncated("an array");
    }

    /// <summary>Reads a string, or null for nil.</summary>
    public string? ReadString()
    {
        long start = Consumed;
        try
        {
            ReadOnlySequence<byte>? bytes = Read(static (ref r) => r.ReadStringSequence(), Text);
            return bytes is { } utf8 ? StrictText.Utf8.GetString(utf8) : null;
        }
        catch (DecoderFallbackException error)
        {
            throw new MessagePackSerializationException($"The text at offset {start} is not valid UTF-8.", error);
        }
    }

    /// <summary>Reads a binary value as a slice of the input, or as a copy if it spans segments.</summary>
    public ReadOnlyMemory<byte> ReadBytesMemory()
    {
        if (_contiguous.IsEmpty)
        {
            ReadOnlySequence<byte> bytes = ReadBytesSequence();
            return bytes.IsSingleSegment ? bytes.First : bytes.ToArray();
        }

        int length = SkipBytes();
        return _contiguous.Slice((int)Consumed - length, length);
    }

    /// <inheritdoc cref="ReadBytesMemory"/>
    public ReadOnlySpan<byte> ReadBytesSpan() => ReadBytesMemory().Span;

    /// <summary>Reads a binary value into a new array.</summary>
    public byte[] ReadBytesArray()
    {
        ReadOnlySequence<byte> source = _contiguous.IsEmpty ? ReadBytesSequence() : new(ReadBytesMemory());
        byte[] bytes = source.IsEmpty ? [] : GC.AllocateUninitializedArray<byte>((int)source.Length);
        source.CopyTo(bytes);
        return bytes;
    }

    /// <summary>Skips a binary value and returns the length of its content.</summary>
    public int SkipBytes()
    {
        long start = Consumed + RequireBinaryHeader();
        Skip();
        return (int)(Consumed - start);
    }

    public void Skip()
    {
        try
        {
            _reader.Skip();
        }
        catch (Exception error) when (IsBadInput(error))
        {
            throw Translate(error, "a value");
        }
    }

    // The package reads a 32-bit length as signed, and a negative one causes ArgumentOutOfRangeException.
    private static bool IsBadInput(Exception error) => error
        is MessagePackSerializationException or EndOfStreamException or OverflowException
        or ArgumentOutOfRangeException;

    private ReadOnlySequence<byte> ReadBytesSequence()
    {
        RequireBinaryHeader();
        return Read(static (ref r) => r.ReadBytes().GetValueOrDefault(), Binary);
    }

    // Returns the header's size without consuming it.
    private int RequireBinaryHeader() => NextCode switch
    {
        MessagePackCode.Bin8 => 2,
        MessagePackCode.Bin16 => 3,
        MessagePackCode.Bin32 => 5,
        _ => throw Unexpected(Consumed, Binary),
    };

    private T Read<T>(ValueReader<T> read, string expected)
    {
        try
        {
            return read(ref _reader);
        }
        catch (Exception error) when (IsBadInput(error))
        {
            throw Translate(error, expected);
        }
    }

    private MessagePackSerializationException Translate(Exception error, string expected) => error switch
    {
        MessagePackSerializationException => Unexpected(Math.Max(Consumed - 1, 0), expected),
        OverflowException => OutOfRange(),
        _ => Truncated(expected),
    };

    private MessagePackSerializationException Unexpected(long offset, string expected)
    {
        byte code = _reader.Sequence.Slice(offset, 1).ToArray()[0];
        return new($"Expected {expected} but found 0x{code:x2} ({MessagePackCode.ToMessagePackType(code)}) "
            + $"before offset {offset + 1}.");
    }

    private MessagePackSerializationException OutOfRange() =>
        new($"The number before offset {Consumed} does not fit the requested type.");

    private readonly MessagePackSerializationException Truncated(string expected) =>
        new($"The data is cut short: expected {expected}, but the input ends at offset {_length}.");
}
