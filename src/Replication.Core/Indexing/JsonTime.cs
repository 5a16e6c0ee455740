namespace Replication.Indexing;

/// <summary>Reads <c>YYYY-MM-DD[Thh:mm[:ss[.f]][Z|±hh[:mm]]]</c>. Part of the format, so it uses no parser of the
/// runtime, and never the local time zone.</summary>
internal static class JsonTime
{
    private const int FractionDigits = 7;

    /// <summary>Gets the instant in ticks since the year 1 in UTC; null if the text is no time.</summary>
    public static long? TicksOf(ReadOnlySpan<byte> text)
    {
        (int year, int month, int day) = (Take(ref text, ""u8, 4), Take(ref text, "-"u8, 2), Take(ref text, "-"u8, 2));
        if (year < 1 || month is < 1 or > 12 || day < 1 || day > DateTime.DaysInMonth(year, month))
        {
            return null;
        }

        long date = new DateOnly(year, month, day).DayNumber * TimeSpan.TicksPerDay;
        if (text.IsEmpty)
        {
            return date;
        }

        (int hour, int minute) = (Take(ref text, "T"u8, 2), Take(ref text, ":"u8, 2));
        bool hasSeconds = text is [(byte)':', ..];
        int second = hasSeconds ? Take(ref text, ":"u8, 2) : 0;
        long? fraction = hasSeconds && text is [(byte)'.', ..] ? TakeFraction(ref text) : 0;
        return hour is < 0 or > 23 || minute is < 0 or > 59 || second is < 0 or > 59
            ? null
            : date + new TimeSpan(hour, minute, second).Ticks + fraction - OffsetOf(text);
    }

    private static long? TakeFraction(ref ReadOnlySpan<byte> text)
    {
        int digits = JsonNumber.CountDigits(text[1..]);
        long ticks = 0;
        for (int i = 1; i <= FractionDigits; i++)
        {
            ticks = (10 * ticks) + (i <= digits ? text[i] - '0' : 0);
        }

        text = text[(1 + digits)..];
        return digits == 0 ? null : ticks;
    }

    private static long? OffsetOf(ReadOnlySpan<byte> text)
    {
        if (text is [] or [(byte)'Z'])
        {
            return 0;
        }

        bool isWest = text[0] == '-';
        int hours = Take(ref text, isWest ? "-"u8 : "+"u8, 2);
        int minutes = text.IsEmpty ? 0 : Take(ref text, ":"u8, 2);
        return hours is < 0 or > 23 || minutes is < 0 or > 59 || !text.IsEmpty
            ? null
            : new TimeSpan(hours, minutes, 0).Ticks * (isWest ? -1 : 1);
    }

    // Returns -1 unless the text starts with the separator and that many digits.
    private static int Take(ref ReadOnlySpan<byte> text, scoped ReadOnlySpan<byte> separator, int digits)
    {
        if (!text.StartsWith(separator) || JsonNumber.CountDigits(text[separator.Length..]) < digits)
        {
            return -1;
        }

        int value = 0;
        foreach (byte digit in text.Slice(separator.Length, digits))
        {
            value = (10 * value) + digit - '0';
        }

        text = text[(separator.Length + digits)..];
        return value;
    }
}
