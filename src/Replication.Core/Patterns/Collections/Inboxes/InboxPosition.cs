using System.Globalization;

namespace Replication.Patterns.Collections;

/// <summary>A consumer's position in one partition of its inbox. Whatever keeps this value also keeps the effects that
/// the records up to the cursor had in that partition, because a store loses only the end of its history.</summary>
/// <param name="Owner">Identifies the claim that wrote it.</param>
/// <param name="HistoryId">The store's history when it was written.</param>
/// <param name="Cursor">The last record that was handled.</param>
/// <param name="ReplayEnd">The consumer's position in the log when it last went back; 0 if it did not.</param>
internal sealed record InboxPosition(long Owner, long HistoryId, LogCursor Cursor, long ReplayEnd)
{
    private const string Version = "1";

    /// <exception cref="ReplicationException">The text is damaged, or from a later release.</exception>
    public static InboxPosition Parse(string key, string text)
    {
        try
        {
            return text.Split(' ') is [Version, var owner, var history, var cursor, var end]
                ? new(NumberOf(owner), NumberOf(history), LogCursor.Parse(cursor), NumberOf(end))
                : throw new FormatException();
        }
        catch (Exception error) when (error is FormatException or OverflowException)
        {
            throw new ReplicationException(
                $"Key '{key}' is not an inbox position of this release. Upgrade this instance, or delete the key.");
        }

        static long NumberOf(string part) => long.Parse(part, NumberStyles.None, CultureInfo.InvariantCulture);
    }

    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Version} {Owner} {HistoryId} {Cursor} {ReplayEnd}");
}
