using System.Globalization;
using Replication.Primitives;

namespace Replication;

/// <summary>Identifies the last record that a reader has passed. A position alone does not, because a failover, a
/// restore or a recovery reuses positions. The default value lies before the first record.</summary>
/// <param name="HistoryId">The history in which the record was appended; 0 if the log has no history id.</param>
/// <param name="Position">The record's position; 0 for no record.</param>
/// <param name="Timestamp">The record's log time; 0 if unknown.</param>
public readonly record struct LogCursor(long HistoryId, long Position, HybridTimestamp Timestamp)
{
    private bool IsValid => this is { HistoryId: >= 0, Position: >= 0 and < long.MaxValue, Timestamp.Value: >= 0 };

    /// <summary>Parses the text that <see cref="ToString"/> returns.</summary>
    /// <exception cref="FormatException">The text is not a cursor.</exception>
    public static LogCursor Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return Array.ConvertAll(text.Split(':', 4), NumberOf) is [long position, long history, >= 0 and long time]
            && new LogCursor(history, position, new(time)) is { IsValid: true } cursor
            ? cursor
            : throw new FormatException(
                $"'{Excerpt.Of(text)}' is not a log cursor. Give the cursor of a record, as "
                + "POSITION:HISTORY:TIMESTAMP.");

        static long NumberOf(string part) =>
            long.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : -1;
    }

    /// <summary>Formats the cursor as <c>POSITION:HISTORY:TIMESTAMP</c>.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Position}:{HistoryId}:{Timestamp.Value}");

    /// <summary>Validates a caller's cursor, and gets the position that follows it.</summary>
    internal static long PositionAfter(LogCursor cursor) => cursor.IsValid
        ? cursor.Position + 1
        : throw new ArgumentOutOfRangeException(nameof(cursor), cursor, "Give the cursor of a record, or the default.");
}
