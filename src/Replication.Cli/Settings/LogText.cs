using System.Text;
using Replication.Parsing;
using Replication.Patterns.Transfer;
using Replication.Primitives;

namespace Replication.Cli.Settings;

/// <summary>Parses the arguments of log commands. A <see cref="FormatException"/> says what was expected.</summary>
internal static class LogText
{
    public static LogStart Start(string text)
    {
        try
        {
            return text.Trim().ToUpperInvariant() switch
            {
                "START" or "BEGINNING" or "EARLIEST" => LogStart.Beginning,
                "END" or "LATEST" => LogStart.End,
                [_, _, _, _, '-', ..] => LogStart.At(TimeOf(text)),
                _ => LogStart.At(StoreText.Positive(text)),
            };
        }
        catch (FormatException e)
        {
            throw new FormatException(
                "a position from 1, start, end, or a time with its zone, such as 2026-01-31T12:00:00Z, is expected", e);
        }
    }

    public static DateTimeOffset Since(string text, DateTimeOffset now)
    {
        try
        {
            return text.Trim() is [_, _, _, _, '-', ..] ? TimeOf(text) : now - Quantities.Duration(text).Duration();
        }
        catch (Exception e) when (e is FormatException or ArgumentOutOfRangeException or OverflowException)
        {
            throw new FormatException(
                "a time with its zone, such as 2026-01-31T12:00:00Z, or a duration, such as 10min, is expected", e);
        }
    }

    /// <summary>Parses a positive limit, or <c>none</c> as zero.</summary>
    public static T Limit<T>(string text, Func<string, T> parse)
        where T : struct, IComparable<T> =>
        text.Trim().ToUpperInvariant() is "NONE" or "OFF" ? default
        : parse(text) is var limit && limit.CompareTo(default) > 0 ? limit
        : throw new FormatException("a limit above 0, or none, is expected");

    public static Dictionary<string, string> Headers(IEnumerable<string> pairs)
    {
        Dictionary<string, string> headers = new(StringComparer.Ordinal);
        foreach (string pair in pairs)
        {
            if (pair.Split('=', 2) is not [{ Length: > 0 } name, string value])
            {
                throw new FormatException($"--header is \"{Excerpt.Of(pair)}\": NAME=VALUE is expected.");
            }

            if (!headers.TryAdd(name, value))
            {
                throw new FormatException(
                    $"--header \"{Excerpt.Of(name)}\" is given twice. A record has one value per name.");
            }
        }

        return headers;
    }

    /// <summary>Gets the lines of a text file that are not empty, in UTF-8.</summary>
    public static List<byte[]> Lines(byte[] file, Encoding? encoding = null)
    {
        using StreamReader text = new(
            new MemoryStream(file), ImportText.EncodingOf(file, encoding), detectEncodingFromByteOrderMarks: false);
        List<byte[]> lines = [];
        for (int number = 1; text.ReadLine() is { } line; number++)
        {
            if (line.AsSpan().IndexOfAny('\0', (char)ImportText.Substitute) is >= 0 and int at)
            {
                throw line[at] == '\0' ? ImportFormatException.HasNul(number) : ImportFormatException.BadText(number);
            }

            if (line.Length > 0)
            {
                lines.Add(Encoding.UTF8.GetBytes(line));
            }

            if (lines.Count > LogLimits.MaxBatchRecords)
            {
                throw new ArgumentException(
                    $"The batch has more than {LogLimits.MaxBatchRecords} records. Split it, or use 'import'.");
            }
        }

        return lines;
    }

    private static DateTimeOffset TimeOf(string text) =>
        DateTimeOffset.FromUnixTimeMilliseconds(StoreText.Timestamp(text).UnixMilliseconds);
}
