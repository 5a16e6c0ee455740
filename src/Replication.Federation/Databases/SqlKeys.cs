using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Unicode;

namespace Replication.Federation.Databases;

/// <summary>Translates keys and range bounds, which may be any bytes, to values of a key column.</summary>
internal static class SqlKeys
{
    private const int FirstSurrogate = 0xD800, Surrogates = 0x800, LastCodePoint = 0x10FFFF;

    public static long? ParseInteger(ReadOnlySpan<byte> key) =>
        long.TryParse(key, CultureInfo.InvariantCulture, out long number) && Ascii.Equals(key, Spell(number))
            ? number
            : null;

    public static Guid? ParseUuid(ReadOnlySpan<byte> key) =>
        Guid.TryParse(key, out Guid uuid) && Ascii.Equals(key, uuid.ToString()) ? uuid : null;

    /// <summary>Returns null for bytes that PostgreSQL's text cannot hold: invalid UTF-8, or NUL.</summary>
    public static string? ParseText(ReadOnlySpan<byte> key) =>
        Utf8.IsValid(key) && !key.Contains((byte)0) ? Encoding.UTF8.GetString(key) : null;

    /// <summary>Returns the first text without NUL at or after a bound; null if there is none.</summary>
    public static string? TextCeiling(ReadOnlySpan<byte> bound)
    {
        int valid = 0;
        while (Rune.DecodeFromUtf8(bound[valid..], out Rune rune, out int size) == OperationStatus.Done
            && rune.Value != 0)
        {
            valid += size;
        }

        if (valid == bound.Length)
        {
            return Encoding.UTF8.GetString(bound);
        }

        // Replace the rest by one greater character. If there is none, carry into the character before it.
        while (true)
        {
            if (First(1, LastCodePoint - Surrogates, Character, bound[valid..]) is { } next)
            {
                return Encoding.UTF8.GetString(bound[..valid]) + Character(next);
            }

            if (Rune.DecodeLastFromUtf8(bound[..valid], out _, out int size) != OperationStatus.Done)
            {
                return null;
            }

            valid -= size;
        }

        static string Character(UInt128 n) => char.ConvertFromUtf32((int)(n < FirstSurrogate ? n : n + Surrogates));
    }

    /// <summary>Returns the first UUID at or after a bound; null if there is none.</summary>
    public static Guid? UuidCeiling(ReadOnlySpan<byte> bound)
    {
        return First(0, UInt128.MaxValue, n => Uuid(n).ToString(), bound) is { } first ? Uuid(first) : null;

        static Guid Uuid(UInt128 n) => new(n.ToString("x32", CultureInfo.InvariantCulture));
    }

    /// <summary>Returns the first date at or after a bound, among the years 1 to 9999; null if there is none.
    /// </summary>
    public static DateOnly? DateCeiling(ReadOnlySpan<byte> bound) =>
        First(0, (UInt128)DateOnly.MaxValue.DayNumber, n => Spell(DateOnly.FromDayNumber((int)n)), bound) is { } day
            ? DateOnly.FromDayNumber((int)day)
            : null;

    /// <summary>Returns the 64-bit integers in a key range, as <see cref="IntegerRuns"/> does.</summary>
    public static List<(long Min, long Max)> IntegerIntervals(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to) =>
        IntegerRuns(from, to, long.MinValue, long.MaxValue).ConvertAll(run => ((long)run.Min, (long)run.Max));

    /// <summary>Returns the integers in a key range, as one inclusive interval per sign and number of digits.</summary>
    /// <remarks>Within such an interval, byte order is the order of absolute values, so a numeric index can supply
    /// the first keys of each. The limits must include 0, and have at most 38 digits.</remarks>
    public static List<(Int128 Min, Int128 Max)> IntegerRuns(
        ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, Int128 min, Int128 max)
    {
        List<(Int128, Int128)> runs = [];
        foreach (int sign in (ReadOnlySpan<int>)[-1, 1])
        {
            Int128 largest = sign < 0 ? -min : max;
            for (Int128 power = 1; power <= largest; power *= 10)
            {
                Int128 first = Int128.Max(power == 1 && sign > 0 ? 0 : power, DigitsCeiling(from, sign, power));
                Int128 last = Int128.Min(largest, (to.IsEmpty ? power * 10 : DigitsCeiling(to, sign, power)) - 1);
                if (first <= last)
                {
                    runs.Add(sign < 0 ? (-last, -first) : (first, last));
                }
            }
        }

        return runs;
    }

    public static string Spell(long number) => number.ToString(CultureInfo.InvariantCulture);

    public static string Spell(DateOnly date) => date.ToString("O", CultureInfo.InvariantCulture);

    /// <summary>Returns the first absolute value whose key is at or after a bound, if padded to the digits of a power
    /// of ten; the next power if there is none.</summary>
    private static Int128 DigitsCeiling(ReadOnlySpan<byte> bound, int sign, Int128 power)
    {
        if (sign < 0 && bound is not [(byte)'-', ..])
        {
            return bound is [> (byte)'-', ..] ? power * 10 : 0;
        }

        Int128 value = 0, unit = power * 10;
        foreach (byte next in sign < 0 ? bound[1..] : bound)
        {
            if (unit == 1 || next > '9')
            {
                return value + unit;
            }

            if (next < '0')
            {
                break;
            }

            unit /= 10;
            value += (next - '0') * unit;
        }

        return value;
    }

    /// <summary>Finds the first number whose key is at or after a bound. Keys must ascend with numbers.</summary>
    private static UInt128? First(UInt128 low, UInt128 high, Func<UInt128, string> key, ReadOnlySpan<byte> bound)
    {
        if (IsBefore(high, bound))
        {
            return null;
        }

        while (low < high)
        {
            UInt128 middle = low + ((high - low) / 2);
            (low, high) = IsBefore(middle, bound) ? (middle + 1, high) : (low, middle);
        }

        return low;

        bool IsBefore(UInt128 n, ReadOnlySpan<byte> other) =>
            other.SequenceCompareTo(Encoding.UTF8.GetBytes(key(n))) > 0;
    }
}
