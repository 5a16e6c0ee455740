using System.Text;
using Replication.Codecs;
using Replication.Errors;

namespace Replication;

/// <summary>Validates the arguments of calls on a log. The caller and the node both do.</summary>
/// <remarks>The error for a record names no parameter, because producers and other helpers pass it on.</remarks>
internal static class LogArguments
{
    /// <summary>The largest record there can be.</summary>
    public const int RecordBytesMax = 2 << 20;

    public const long MaxTimeout = TimeSpan.MillisecondsPerDay;

    public const int MaxNameLength = 128;
    private const int MaxInstanceLength = 256;
    private const long MinTimeout = 1000;

    /// <summary>Validates the size of a single record.</summary>
    /// <exception cref="ArgumentException">It is empty or too large.</exception>
    public static void CheckRecord(ReadOnlyMemory<byte> record, int maxRecordBytes)
    {
        if (FindSizeProblem(record.Length, maxRecordBytes) is { } problem)
        {
            throw new ArgumentException($"The record has {problem}");
        }
    }

    /// <summary>Validates a caller's batch, and counts its headers and the bytes of its values and headers.</summary>
    /// <param name="records">The records.</param>
    /// <param name="condition">The condition.</param>
    /// <param name="maxRecordBytes">The node's limit; null if it is unknown, so that only the format's applies.</param>
    /// <exception cref="ArgumentException">It exceeds a limit.</exception>
    public static (int Bytes, int Headers) CheckBatch(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition, int? maxRecordBytes)
    {
        ArgumentNullException.ThrowIfNull(records);
        CheckCondition(condition);
        int count = records.Count;
        if (count == 0 || count > LogLimits.MaxBatchRecords)
        {
            throw new ArgumentException(
                $"The batch has {count} records; it must have 1 to {LogLimits.MaxBatchRecords}.", nameof(records));
        }

        (long bytes, int headerCount) = (0, 0);
        for (int i = 0; i < count; i++)
        {
            (ReadOnlyMemory<byte> value, IReadOnlyDictionary<string, string>? headers) = records[i];
            long textBytes = 0;
            string? problem = FindSizeProblem(value.Length, maxRecordBytes)
                ?? (headers is not null && HeaderCodec.Check(headers, out textBytes) is { } bad ? $"{bad}." : null);
            if (problem is not null)
            {
                throw new ArgumentException(
                    $"{(count == 1 ? "The record" : $"Record {i + 1} of the batch")} has {problem}");
            }

            bytes += value.Length + textBytes;
            headerCount += headers?.Count ?? 0;
        }

        return count == 1 || bytes <= LogLimits.MaxBatchBytes
            ? ((int)bytes, headerCount)
            : throw new ArgumentException(
                $"The batch has {bytes} bytes of values and headers; the limit is {LogLimits.MaxBatchBytes}. Split it.",
                nameof(records));
    }

    public static void CheckCondition(LogAppendCondition condition)
    {
        if (condition is { ExpectedPosition: < 1 } or { ExpectedHistoryId: < 0 })
        {
            throw new ArgumentOutOfRangeException(
                nameof(condition), condition, "Positions start at 1, and a history id is not negative.");
        }
    }

    public static LogRetention CheckRetention(LogRetention retention) => retention switch
    {
        { MaxAge.Ticks: <= 0 } or { MaxBytes: <= 0 } =>
            throw new ArgumentOutOfRangeException(
                nameof(retention), retention, "A retention limit must be positive. Leave it unset for no limit."),
        { WaitUpToBytes: < 0 } => throw new ArgumentOutOfRangeException(
            nameof(retention), retention, "WaitUpToBytes must not be negative. Give 0 to wait for nobody."),
        { MaxAge: null, WaitUpToBytes: > 0 } when retention.WaitUpToBytes < retention.MaxBytes =>
            throw new ArgumentException(
                $"WaitUpToBytes ({retention.WaitUpToBytes}) is below MaxBytes ({retention.MaxBytes}), so the log would "
                + "never wait. Give the total size up to which it may grow, or 0 for no wait.", nameof(retention)),
        _ => retention,
    };

    public static string CheckName(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return IsName(name) ? name : throw new ArgumentException(
            $"The consumer name '{name[..Math.Min(name.Length, 2 * MaxNameLength)]}' must have 1 to {MaxNameLength} "
            + "ASCII letters, digits, '-', '_' or '.'.", nameof(name));
    }

    public static string CheckInstance(string instance) => IsInstance(instance)
        ? instance
        : throw new ArgumentException(
            $"The instance name must have 1 to {MaxInstanceLength} printable characters.", nameof(instance));

    /// <summary>Validates a claim's timeout, and converts it to milliseconds.</summary>
    public static long CheckTimeout(TimeSpan timeout) => timeout.TotalMilliseconds is >= MinTimeout and <= MaxTimeout
        ? (long)timeout.TotalMilliseconds
        : throw new ArgumentOutOfRangeException(
            nameof(timeout), timeout, "A claim's timeout must be from 1 second to 1 day.");

    public static void CheckCommit(LogConsumerClaim claim, LogCursor cursor)
    {
        ArgumentNullException.ThrowIfNull(claim);
        _ = LogCursor.PositionAfter(cursor);
        CheckName(claim.Name);
    }

    public static bool IsName(string name) => name is { Length: >= 1 and <= MaxNameLength }
        && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.');

    // Unpaired surrogates would make different names equal once they are encoded.
    public static bool IsInstance(string instance) => instance is { Length: >= 1 and <= MaxInstanceLength }
        && !instance.EnumerateRunes().Any(rune => Rune.IsControl(rune) || rune == Rune.ReplacementChar);

    private static string? FindSizeProblem(int bytes, int? limit) =>
        bytes > (limit ?? RecordBytesMax)
            ? $"{bytes} bytes; {SizeLimits.OfValue("record", bytes, limit)}"
        : bytes > 0 ? null
        : limit is null ? "0 bytes; it must have at least 1."
        : $"0 bytes; it must have 1 to {limit}.";
}
