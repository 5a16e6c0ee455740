using System.Globalization;
using System.Text;

namespace Replication.Federation.PostgreSql;

/// <summary>Guesses where a page of integer keys ends, from the density of the last one. Thread-safe.</summary>
/// <remarks>Without an end, the server reads a whole page of candidates for each number of digits. A guess that is
/// too near only costs a second query. Keys are compared as the decimal fractions that their digits spell.</remarks>
internal sealed class PageEndGuess
{
    private const int Digits = 30;
    private const double Margin = 1.1;

    private static readonly double Limit = Math.Pow(10, Digits);

    private double _distancePerKey;

    /// <summary>Returns a bound before <paramref name="to"/> that probably leaves enough rows; or null.</summary>
    public byte[]? Guess(byte[] from, byte[] to, int rows)
    {
        double distance = Volatile.Read(ref _distancePerKey) * (rows + 10) * Margin;
        if (distance <= 0 || PlaceOf(from) is not { } start || (double)start + distance >= Limit * 0.999)
        {
            return null;
        }

        byte[] end = Encoding.ASCII.GetBytes((start + (UInt128)distance).ToString("D30", CultureInfo.InvariantCulture));
        return to is [] || end.SequenceCompareTo(to) < 0 ? end : null;
    }

    public void Learn(IReadOnlyList<KeyValueItem> items)
    {
        if (items is [var first, .., var last] && (PlaceOf(first.Key.Span), PlaceOf(last.Key.Span)) is ({ } a, { } b))
        {
            Volatile.Write(ref _distancePerKey, (double)(b - a) / (items.Count - 1));
        }
    }

    private static UInt128? PlaceOf(ReadOnlySpan<byte> key)
    {
        int length = key.IndexOfAnyExceptInRange((byte)'0', (byte)'9') is >= 0 and int end ? end : key.Length;
        UInt128 place = 0;
        for (int i = 0; i < Digits; i++)
        {
            place = (place * 10) + (uint)(i < length ? key[i] - '0' : 0);
        }

        return length == 0 ? null : place;
    }
}
