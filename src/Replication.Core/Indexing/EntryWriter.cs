using System.Buffers.Binary;
using System.Text;

namespace Replication.Indexing;

/// <summary>Which letters of a text are folded.</summary>
internal enum TextCase
{
    Exact,
    Ascii,
    Unicode,
}

/// <summary>Writes values as bytes that sort in their order. No encoding is the start of another. Part of the format.
/// </summary>
/// <remarks>It counts the bytes that do not fit.</remarks>
internal ref struct EntryWriter(Span<byte> buffer)
{
    public const byte Null = (byte)Tag.Null;

    private readonly Span<byte> _buffer = buffer;

    // A member has one type, so values of different types can share a tag.
    private enum Tag : byte
    {
        NotANumber = 0,
        Null = 1,
        False = 2,
        True = 3,
        NegativeInfinity = True,
        Negative = 4,
        Zero = 5,
        Positive = 6,
        Binary = Positive,
        Time = 7,
        PositiveInfinity = Time,
        Text = 8,
    }

    public int Length { get; private set; }

    public bool HasNull { get; private set; }

    public void WriteEncoded(scoped ReadOnlySpan<byte> value)
    {
        HasNull |= value is [Null];
        Write(value);
    }

    public void WriteBoolean(bool value) => Write((byte)(value ? Tag.True : Tag.False));

    public void WriteTime(long ticks)
    {
        Write((byte)Tag.Time);
        WriteSigned(ticks, sizeof(long), flip: 0);
    }

    public void WriteText(scoped ReadOnlySpan<byte> text, TextCase folding)
    {
        Write((byte)Tag.Text);
        Span<byte> folded = stackalloc byte[4];
        while (text is [byte first, ..])
        {
            if (first >= 0x80 && folding == TextCase.Unicode)
            {
                int code = CaseFolding.Take(ref text);
                Write(code < 0 ? [first] : folded[..new Rune(CaseFolding.Fold(code)).EncodeToUtf8(folded)]);
                continue;
            }

            // Zero ends the text, so the bytes 0 and 1 take two.
            if (first <= 1)
            {
                Write(1);
            }

            Write(first <= 1 ? (byte)(first + 1) : folding == TextCase.Exact ? first : JsonText.ToLower(first));
            text = text[1..];
        }

        Write(0);
    }

    public void WriteNumber(scoped JsonNumber number)
    {
        if (number.Digits.IsEmpty)
        {
            Write((byte)Tag.Zero);
            return;
        }

        byte flip = number.IsNegative ? byte.MaxValue : byte.MinValue;
        Write((byte)(number.IsNegative ? Tag.Negative : Tag.Positive));
        WriteSigned(number.Exponent, sizeof(int), flip);
        foreach (byte digit in number.Digits)
        {
            if (digit != '.')
            {
                Write((byte)(digit ^ flip));
            }
        }

        Write(flip);
    }

    /// <summary>Writes a floating-point number. NaN sorts before null, so that no range has it.</summary>
    public void WriteBinary(double value)
    {
        if (!double.IsFinite(value))
        {
            Tag tag = double.IsNaN(value) ? Tag.NotANumber : value > 0 ? Tag.PositiveInfinity : Tag.NegativeInfinity;
            Write((byte)tag);
            return;
        }

        long magnitude = BitConverter.DoubleToInt64Bits(Math.Abs(value));
        Write((byte)Tag.Binary);
        WriteSigned(value < 0 ? -magnitude : magnitude, sizeof(long), flip: 0);
    }

    private void Write(byte value)
    {
        if (Length < _buffer.Length)
        {
            _buffer[Length] = value;
        }

        Length++;
    }

    private void Write(scoped ReadOnlySpan<byte> bytes)
    {
        foreach (byte each in bytes)
        {
            Write(each);
        }
    }

    private void WriteSigned(long value, int size, byte flip)
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, value);
        bytes[^size] ^= 0x80;
        foreach (byte each in bytes[^size..])
        {
            Write((byte)(each ^ flip));
        }
    }
}
