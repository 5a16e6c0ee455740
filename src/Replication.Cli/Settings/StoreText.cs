using System.Globalization;
using Replication.Parsing;

namespace Replication.Cli.Settings;

/// <summary>Parses the arguments of store operations. A <see cref="FormatException"/> says what was expected.</summary>
internal static class StoreText
{
    // The year 2000. A Unix time in seconds, milliseconds or microseconds is below it.
    private static readonly HybridTimestamp MinTimestamp = HybridTimestamp.FromUnixMilliseconds(946_684_800_000);

    public static long Positive(string text) => Quantities.LongCount(text) is > 0 and long number
        ? number
        : throw new FormatException("a number of at least 1 is expected");

    public static long Signed(string text) => text.Trim() is ['-' or '\u2212', .. string magnitude]
        ? -Quantities.LongCount(magnitude)
        : Quantities.LongCount(text);

    public static TimeSpan Ttl(string text) =>
        Quantities.Duration(text) is { TotalSeconds: >= 1, TotalDays: <= 365 } ttl
            ? ttl
            : throw new FormatException("a duration from 1s to 365d is expected");

    /// <summary>Parses a future ISO 8601 time, or a duration from now.</summary>
    public static DateTimeOffset Deadline(string text)
    {
        const string Expected = "a time with its zone, such as 2030-01-31T12:00:00Z, or a duration is expected";
        DateTimeOffset now = DateTimeOffset.UtcNow;
        DateTimeOffset deadline;
        try
        {
            deadline = text.Trim() is [_, _, _, _, '-', ..]
                ? DateTimeOffset.FromUnixTimeMilliseconds(Timestamp(text).UnixMilliseconds)
                : now + Quantities.Duration(text);
        }
        catch (Exception error) when (error is FormatException or ArgumentOutOfRangeException)
        {
            throw new FormatException(Expected, error);
        }

        return deadline > now ? deadline : throw new FormatException($"a time after now ({now:u}) is expected");
    }

    /// <summary>Parses the timestamp of a result, or an ISO 8601 time, which includes its whole millisecond.</summary>
    public static HybridTimestamp Timestamp(string text)
    {
        text = text.Trim().ToUpperInvariant();
        if (long.TryParse(text, CultureInfo.InvariantCulture, out long value) && value >= MinTimestamp.Value)
        {
            return new HybridTimestamp(value);
        }

        return text is [_, _, _, _, '-', ..]
            && DateTime.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AdjustToUniversal, out var time)
            && time is { Kind: DateTimeKind.Utc, Year: >= 1970 and < 6000 }
            ? new(HybridTimestamp.FromUnixMilliseconds(new DateTimeOffset(time).ToUnixTimeMilliseconds() + 1).Value - 1)
            : throw new FormatException(
                "a time with its zone, such as 2026-01-31T12:00:00Z, or the timestamp of a result is expected");
    }
}
