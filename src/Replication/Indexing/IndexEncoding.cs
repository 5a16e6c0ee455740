using System.Buffers.Binary;
using System.Text.Json;
using Replication.Kv;

namespace Replication.Indexing;

/// <summary>What an index makes of an item.</summary>
internal enum IndexedKind
{
    /// <summary>The item is absent or is not a JSON object, so it has no entry.</summary>
    None,

    /// <summary>No member is null, so a unique index allows one such item.</summary>
    Complete,
    WithNull,
    Oversized,
}

/// <summary>The encoded members of an item.</summary>
internal readonly ref struct IndexedValues(IndexedKind kind, ReadOnlySpan<byte> bytes)
{
    public IndexedKind Kind { get; } = kind;

    public ReadOnlySpan<byte> Bytes { get; } = bytes;
}

/// <summary>Encodes members as bytes that sort in their order. No encoding is the start of another.</summary>
/// <remarks>Replicas on different runtimes must agree on every byte, so any change needs a new format of
/// <see cref="IndexDefinition"/>. docs/contribute/formats.md describes it, and a golden file pins it.</remarks>
internal static class IndexEncoding
{
    /// <summary>The most bytes that the members of one item take together.</summary>
    public const int MaxBytes = 1024;

    /// <summary>A byte that sorts after null, and before every other value.</summary>
    public const byte AboveNull = (byte)Tag.False;

    private enum Tag : byte
    {
        Null = 1,
        False = 2,
        True = 3,
        Negative = 4,
        Zero = 5,
        Positive = 6,
        Time = 7,
        Text = 8,
    }

    /// <summary>Gets what stands for members that are too large. It sorts after all values.</summary>
    public static ReadOnlySpan<byte> Oversized => [0xFF];

    /// <summary>Tells whether an item of a size can be too large. A member grows by at most 6 bytes.</summary>
    public static bool MayBeOversized(IndexDefinition index, int itemBytes) =>
        (itemBytes + 6L) * index.Paths.Length > MaxBytes;

    /// <summary>Encodes the members of an item into a buffer of <see cref="MaxBytes"/>.</summary>
    public static IndexedValues Encode(IndexDefinition index, scoped ReadOnlySpan<byte> json, Span<byte> buffer)
    {
        Span<JsonToken> tokens = stackalloc JsonToken[IndexDefinition.MaxMembers];
        tokens.Clear();
        if (!JsonMembers.TryFind(index, json, tokens))
        {
            return default;
        }

        Writer writer = new(buffer);
        IndexedKind kind = IndexedKind.Complete;
        for (int i = 0; i < index.Types.Length; i++)
        {
            if (!writer.TryWrite(index.Types[i], tokens[i], json))
            {
                writer.Write((byte)Tag.Null);
                kind = IndexedKind.WithNull;
            }
        }

        return writer.Length > MaxBytes ? new(IndexedKind.Oversized, Oversized) : new(kind, buffer[..writer.Length]);
    }

    /// <summary>Encodes one member's value for a lookup; null if it has another type.</summary>
    public static byte[]? EncodeValue(IndexDefinition index, int member, ReadOnlySpan<byte> json, bool allowsNull)
    {
        byte[] buffer = new byte[json.Length + 6];
        Writer writer = new(buffer);
        return JsonMembers.ReadScalar(json) switch
        {
            { Type: JsonTokenType.Null } when allowsNull => [(byte)Tag.Null],
            { } token when writer.TryWrite(index.Types[member], token, json) => buffer[..writer.Length],
            _ => null,
        };
    }

    /// <summary>Gets an item's place in an index: its members, then its key without the prefix. Null if it has none.
    /// </summary>
    public static byte[]? PositionOf(IndexDefinition index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> json)
    {
        IndexedValues values = Encode(index, json, stackalloc byte[MaxBytes]);
        return values.Kind == IndexedKind.None || !key.StartsWith(index.PrefixBytes)
            ? null
            : [.. values.Bytes, .. key[index.PrefixBytes.Length..]];
    }

    // It counts the bytes that do not fit.
    private ref struct Writer(Span<byte> buffer)
    {
        private readonly Span<byte> _buffer = buffer;

        public int Length { get; private set; }

        public void Write(byte value)
        {
            if (Length < _buffer.Length)
            {
                _buffer[Length] = value;
            }

            Length++;
        }

        public bool TryWrite(
            (IndexMemberType Type, bool IgnoreCase) member, JsonToken token, scoped ReadOnlySpan<byte> json)
        {
            ReadOnlySpan<byte> text = JsonText.Unescape(json.Slice(token.Start, token.Length));
            switch (member.Type, token.Type)
            {
                case (IndexMemberType.String, JsonTokenType.String):
                    WriteText(text, member.IgnoreCase);
                    return true;
                case (IndexMemberType.Boolean, JsonTokenType.False or JsonTokenType.True):
                    Write((byte)(token.Type == JsonTokenType.True ? Tag.True : Tag.False));
                    return true;
                case (IndexMemberType.Number, JsonTokenType.Number or JsonTokenType.String)
                    when JsonNumber.TryParse(text, out JsonNumber number):
                    WriteNumber(number);
                    return true;
                case (IndexMemberType.Time, JsonTokenType.String) when JsonTime.TicksOf(text) is { } ticks:
                    Write((byte)Tag.Time);
                    WriteSigned(ticks, sizeof(long), flip: 0);
                    return true;
                default:
                    return false;
            }
        }

        private void WriteText(scoped ReadOnlySpan<byte> text, bool ignoresCase)
        {
            Write((byte)Tag.Text);
            foreach (byte each in text)
            {
                // Zero ends the text, so the bytes 0 and 1 take two.
                if (each <= 1)
                {
                    Write(1);
                }

                Write(each <= 1 ? (byte)(each + 1) : ignoresCase ? JsonText.ToLower(each) : each);
            }

            Write(0);
        }

        private void WriteNumber(scoped JsonNumber number)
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
}
