using System.Buffers;
using System.Text;
using System.Text.Json;

namespace Replication.Patterns.Collections;

/// <summary>The stored note that a log has the events of a range of rows, which stay until its standby has them too.
/// </summary>
/// <remarks>Its key is that of the last row, with <c>!sent/</c> after <c>_outbox/</c>, so marks sort like their rows.
/// The name of a log is escaped, and so never <c>!sent</c>.</remarks>
/// <param name="From">The start of the range.</param>
/// <param name="Last">The key of its last row.</param>
/// <param name="HistoryId">The history of the log in which the events were appended.</param>
/// <param name="Position">The position of the last event.</param>
/// <param name="SentAt">When they were appended.</param>
internal sealed record SentMark(
    ReadOnlyMemory<byte> From, ReadOnlyMemory<byte> Last, long HistoryId, long Position, DateTimeOffset SentAt)
{
    private const int Version = 1;

    private static readonly byte[] RowPrefix = Encoding.UTF8.GetBytes($"{LibraryKeys.Outbox}/");
    private static readonly byte[] Prefix = [.. RowPrefix, .. "!sent/"u8];

    public byte[] Key => KeyOf(Last.Span);

    /// <summary>Gets the first key after the range.</summary>
    public byte[] End => [.. Last.Span, 0];

    /// <summary>Gets the revision of its last row.</summary>
    public long Revision => OutboxRows.RevisionOf(Last.Span) ?? long.MaxValue;

    public static KeyRange RangeOf(string log) => KeyRange.Prefix(KeyOf(OutboxRows.RangeOf(log).From.Span));

    public static bool IsMark(ReadOnlySpan<byte> key) => key.StartsWith(Prefix);

    /// <summary>Reads a mark; null if it is unreadable, which at worst repeats events.</summary>
    public static SentMark? TryDecode(KeyValueItem item)
    {
        try
        {
            using var document = JsonDocument.Parse(item.Value);
            JsonElement root = document.RootElement;
            return root.GetProperty("version").GetInt32() != Version ? null : new(
                root.GetProperty("from").GetBytesFromBase64(),
                (byte[])[.. RowPrefix, .. item.Key.Span[Prefix.Length..]], root.GetProperty("history").GetInt64(),
                root.GetProperty("position").GetInt64(), root.GetProperty("sentAt").GetDateTimeOffset());
        }
        catch (Exception error) when (
            error is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        ArrayBufferWriter<byte> buffer = new();
        using (Utf8JsonWriter writer = new(buffer))
        {
            writer.WriteStartObject();
            writer.WriteNumber("version", Version);
            writer.WriteBase64String("from", From.Span);
            writer.WriteNumber("history", HistoryId);
            writer.WriteNumber("position", Position);
            writer.WriteString("sentAt", SentAt);
            writer.WriteEndObject();
        }

        return buffer.WrittenSpan.ToArray();
    }

    private static byte[] KeyOf(ReadOnlySpan<byte> row) => [.. Prefix, .. row[RowPrefix.Length..]];
}
