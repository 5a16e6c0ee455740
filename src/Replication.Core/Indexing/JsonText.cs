using System.Globalization;

namespace Replication.Indexing;

/// <summary>The text of JSON strings as indexes see it. Nothing here depends on a runtime's Unicode tables.</summary>
internal static class JsonText
{
    /// <summary>The length of <c>\u0041</c>, which stands for one byte.</summary>
    public const int EscapeBytes = 6;

    public static byte ToLower(byte value) => value is >= (byte)'A' and <= (byte)'Z' ? (byte)(value | 0x20) : value;

    public static bool EqualsLower(ReadOnlySpan<byte> text, ReadOnlySpan<byte> lower)
    {
        if (text.Length != lower.Length)
        {
            return false;
        }

        for (int i = 0; i < text.Length; i++)
        {
            if (ToLower(text[i]) != lower[i])
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Replaces the escapes of a string that a reader has accepted. Other bytes stay, even if they are not
    /// UTF-8, and a lone surrogate takes three bytes like any code point of its size.</summary>
    public static ReadOnlySpan<byte> Unescape(ReadOnlySpan<byte> text)
    {
        if (!text.Contains((byte)'\\'))
        {
            return text;
        }

        byte[] plain = new byte[text.Length];
        int length = 0;
        while (!text.IsEmpty)
        {
            if (text is [(byte)'\\', (byte)'u', ..])
            {
                length += WriteUtf8(TakeCodePoint(ref text), plain.AsSpan(length));
            }
            else
            {
                bool isEscape = text[0] == '\\';
                plain[length++] = isEscape ? CharacterOf(text[1]) : text[0];
                text = text[(isEscape ? 2 : 1)..];
            }
        }

        return plain.AsSpan(0, length);
    }

    private static byte CharacterOf(byte escape) => escape switch
    {
        (byte)'b' => (byte)'\b',
        (byte)'f' => (byte)'\f',
        (byte)'n' => (byte)'\n',
        (byte)'r' => (byte)'\r',
        (byte)'t' => (byte)'\t',
        _ => escape,
    };

    private static int TakeCodePoint(ref ReadOnlySpan<byte> text)
    {
        char first = UnitOf(text);
        text = text[EscapeBytes..];
        if (text is [(byte)'\\', (byte)'u', ..] && UnitOf(text) is var second && char.IsSurrogatePair(first, second))
        {
            text = text[EscapeBytes..];
            return char.ConvertToUtf32(first, second);
        }

        return first;
    }

    private static char UnitOf(ReadOnlySpan<byte> escape) =>
        (char)ushort.Parse(escape[2..EscapeBytes], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private static int WriteUtf8(int code, Span<byte> destination)
    {
        int length = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
        for (int i = length - 1; i > 0; i--, code >>= 6)
        {
            destination[i] = (byte)(0x80 | (code & 0x3F));
        }

        destination[0] = (byte)(length == 1 ? code : code | (0xF00 >> length));
        return length;
    }
}
