namespace Replication.Indexing;

/// <summary>The exact value of a JSON number: 0.<see cref="Digits"/> times ten to the <see cref="Exponent"/>.</summary>
internal readonly ref struct JsonNumber(bool isNegative, int exponent, ReadOnlySpan<byte> digits)
{
    /// <summary>A written exponent beyond this counts as this. Part of the format.</summary>
    private const long MaxExponent = 1_000_000_000;

    public bool IsNegative { get; } = isNegative;

    public int Exponent { get; } = exponent;

    /// <summary>Gets the digits without leading and trailing zeros; empty for zero. They may include a point.</summary>
    public ReadOnlySpan<byte> Digits { get; } = digits;

    public static bool TryParse(ReadOnlySpan<byte> text, out JsonNumber number)
    {
        number = default;
        bool isNegative = text is [(byte)'-', ..];
        text = text[(isNegative ? 1 : 0)..];
        int whole = CountDigits(text);
        bool hasPoint = text[whole..] is [(byte)'.', ..];
        int length = hasPoint ? whole + 1 + CountDigits(text[(whole + 1)..]) : whole;
        if (whole == 0 || (hasPoint && length == whole + 1) || ReadExponent(text[length..]) is not { } written)
        {
            return false;
        }

        int skipped = length - text[..length].TrimStart("0."u8).Length;
        int exponent = (int)written + whole - skipped + (skipped > whole ? 1 : 0);
        number = new(isNegative, exponent, text[skipped..length].TrimEnd("0."u8));
        return true;
    }

    /// <summary>Tells whether a decimal type holds the number without rounding it.</summary>
    /// <param name="largest">The digits of the type's largest significand.</param>
    /// <param name="maxScale">Its most digits after the point.</param>
    /// <param name="maxExponent">Its most digits before the point.</param>
    public bool Fits(ReadOnlySpan<byte> largest, int maxScale, int maxExponent)
    {
        (int count, int order) = (0, 0);
        foreach (byte digit in Digits)
        {
            if (digit != '.')
            {
                order = order == 0 && count < largest.Length ? digit - largest[count] : order;
                count++;
            }
        }

        return count == 0 || ((count < largest.Length || (count == largest.Length && order <= 0))
            && (long)count - Exponent <= maxScale && Exponent <= maxExponent);
    }

    public static int CountDigits(ReadOnlySpan<byte> text) =>
        text.IndexOfAnyExceptInRange((byte)'0', (byte)'9') is >= 0 and int end ? end : text.Length;

    private static long? ReadExponent(ReadOnlySpan<byte> text)
    {
        if (text is not [(byte)'e' or (byte)'E', _, ..])
        {
            return text.IsEmpty ? 0 : null;
        }

        ReadOnlySpan<byte> digits = text[(text[1] is (byte)'-' or (byte)'+' ? 2 : 1)..];
        long value = 0;
        foreach (byte digit in digits)
        {
            value = Math.Min(MaxExponent, (10 * value) + (digit & 0xF));
        }

        return digits.IsEmpty || CountDigits(digits) < digits.Length ? null : text[1] == '-' ? -value : value;
    }
}
