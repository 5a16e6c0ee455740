using System.Globalization;
using System.Text.RegularExpressions;

namespace Replication.Parsing;

/// <summary>Parses numbers, sizes and durations. A <see cref="FormatException"/> says what was expected.</summary>
internal static partial class Quantities
{
    private const string DurationForm = "a duration such as 50ms, 2s, 5min, 1h or 00:00:00.050 is expected";
    private const string SizeForm = "a size such as 4096, 64KiB, 64MiB or 8GiB is expected";
    private const string CountForm = "a whole number is expected";
    private const string RatioForm = "a number such as 0.5 is expected";

    public static TimeSpan Duration(string text)
    {
        if (text.Contains(':', StringComparison.Ordinal))
        {
            return ClockDuration(text);
        }

        double ticks = Terms(text, DurationForm).Sum(term => (double)term.Value * TicksOf(term));
        return Math.Abs(ticks) < long.MaxValue / 2
            ? TimeSpan.FromTicks((long)Math.Round(ticks))
            : throw new FormatException($"it is too long; {DurationForm}");
    }

    /// <summary>Parses a duration, or <c>none</c> as <see cref="Timeout.InfiniteTimeSpan"/>.</summary>
    public static TimeSpan DurationOrNone(string text) =>
        text.Trim().Equals("none", StringComparison.OrdinalIgnoreCase) ? Timeout.InfiniteTimeSpan : Duration(text);

    public static long Size(string text) => Terms(text, SizeForm) is [Term term]
        ? Whole(term, BytesOf(term.Unit), long.MaxValue, SizeForm)
        : throw new FormatException(SizeForm);

    public static int SmallSize(string text) => Size(text) is <= int.MaxValue and long size
        ? (int)size
        : throw new FormatException("at most 2147483647 bytes are possible");

    public static int Count(string text) => Terms(text, CountForm) is [{ Unit: "" } term]
        ? (int)Whole(term, 1, int.MaxValue, CountForm)
        : throw new FormatException(CountForm);

    public static long LongCount(string text) => Terms(text, CountForm) is [{ Unit: "" } term]
        ? Whole(term, 1, long.MaxValue, CountForm)
        : throw new FormatException(CountForm);

    public static double Ratio(string text) => Terms(text, RatioForm) is [{ Unit: "" or "%" } term]
        ? (double)(term.Unit == "%" ? term.Value / 100 : term.Value)
        : throw new FormatException(RatioForm);

    // .NET reads 10:00 as 10 hours and 24:00:00 as 24 days, which few people mean.
    private static TimeSpan ClockDuration(string text)
    {
        if (!TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out TimeSpan value))
        {
            throw new FormatException(DurationForm);
        }

        string[] parts = text.Split(':');
        bool hasDays = parts.Length > 3 || parts[0].Contains('.', StringComparison.Ordinal);
        if (hasDays || value == TimeSpan.Zero || (parts.Length == 3 && value.Days == 0))
        {
            return value;
        }

        throw new FormatException(parts.Length == 2
            ? $"it is ambiguous; write {value.Hours}h{value.Minutes}min or {value.Hours}min{value.Minutes}s"
            : $"it is ambiguous; write {value.Days}h or {value.Days}d");
    }

    private static long TicksOf(Term term) => term.Unit.ToLowerInvariant() switch
    {
        "" => term.Value == 0 ? 0 : throw new FormatException($"{term.Digits} has no unit; {DurationForm}"),
        "m" when term.Unit == "M" => throw new FormatException("M could mean minutes or months; write min or d"),
        "us" or "\u00b5s" or "\u03bcs" => TimeSpan.TicksPerMicrosecond,
        "ms" or "msec" or "millisecond" or "milliseconds" => TimeSpan.TicksPerMillisecond,
        "s" or "sec" or "secs" or "second" or "seconds" => TimeSpan.TicksPerSecond,
        "m" or "min" or "mins" or "minute" or "minutes" => TimeSpan.TicksPerMinute,
        "h" or "hr" or "hrs" or "hour" or "hours" => TimeSpan.TicksPerHour,
        "d" or "day" or "days" => TimeSpan.TicksPerDay,
        _ => throw new FormatException($"the unit {term.Unit} is unknown; {DurationForm}"),
    };

    private static long BytesOf(string unit)
    {
        string upper = unit.ToUpperInvariant();
        if (upper is "" or "B" or "BYTE" or "BYTES")
        {
            return 1;
        }

        int power = "KMGT".IndexOf(upper[0], StringComparison.Ordinal) + 1;
        return upper[1..] switch
        {
            "I" or "IB" when power > 0 => 1L << (10 * power),
            "B" when power > 0 => (long)Math.Pow(1000, power),
            "" when power > 0 => throw new FormatException(
                $"{unit} could mean {upper}B (powers of 1000) or {upper}iB (powers of 1024); write one of them"),
            _ => throw new FormatException($"the unit {unit} is unknown; {SizeForm}"),
        };
    }

    private static long Whole(Term term, long unit, long max, string form)
    {
        string? problem = term.Value < 0 ? "it is negative"
            : term.Value > max / unit ? "it is too large"
            : unit == 1 && term.Digits is [.., '.', _, >= '0' and <= '9', _]
                ? "the point could be a decimal or a thousands separator"
            : unit == 1 && !decimal.IsInteger(term.Value) ? "it has a fraction"
            : null;
        return problem is null
            ? (long)Math.Ceiling(term.Value * unit)
            : throw new FormatException($"{problem}; {form}");
    }

    // "1h 30m" has two terms. Only a single term may have a sign.
    private static Term[] Terms(string text, string form)
    {
        text = text.Trim();
        MatchCollection matches = TermPattern().Matches(text);
        if (matches.Count == 0 || matches.Sum(match => match.Length) != text.Length
            || (matches.Count > 1 && matches.Any(match => match.Value[0] is '-' or '+')))
        {
            throw new FormatException(form);
        }

        return [.. matches.Select(m =>
            new Term(m.Groups[1].Value, Number(m.Groups[1].Value, form), m.Groups[2].Value))];
    }

    private static decimal Number(string digits, string form)
    {
        if (GroupedDigits().Match(digits) is { Success: true } grouped)
        {
            digits = digits.Replace(grouped.Groups[1].Value, "", StringComparison.Ordinal);
        }

        return decimal.TryParse(digits, NumberStyles.Float, CultureInfo.InvariantCulture, out decimal value)
            ? value
            : throw new FormatException(digits.Contains(',', StringComparison.Ordinal)
                ? $"a comma separates thousands, as in 65,536, and a point marks decimals; {form}"
                : form);
    }

    [GeneratedRegex(@"\G([-+]?[0-9.](?:[0-9.,_']|\s(?=[0-9]))*(?:[eE][-+]?[0-9]+)?)\s*([\p{L}%]*)\s*")]
    private static partial Regex TermPattern();

    [GeneratedRegex(@"^[-+]?[1-9][0-9]{0,2}([,_'\s])[0-9]{3}(?:\1[0-9]{3})*(?:\.[0-9]+)?$")]
    private static partial Regex GroupedDigits();

    private readonly record struct Term(string Digits, decimal Value, string Unit);
}
