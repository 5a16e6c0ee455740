using System.Security.Cryptography;
using System.Text;

namespace Replication.Patterns.Collections;

/// <summary>The keys of an inbox: <c>_handled/CONSUMER/{TAG}/v1/HASH</c> for an event, and
/// <c>_handled/CONSUMER/{TAG}/!position/LOG</c> for its consumer. The tag selects the partition.</summary>
internal static class InboxKeys
{
    /// <summary>The header with the cursor that an imported record had before a failover lost it.</summary>
    public const string CursorHeader = "replication-cursor";

    private const string Position = "}/!position/";
    private const int HashBytes = 16;

    private static readonly byte[] Prefix = Encoding.UTF8.GetBytes($"{LibraryKeys.Handled}/");

    /// <summary>Gets the key that records an event.</summary>
    /// <remarks>The outbox may send an event again at another position, but with the same id. A failover may give a
    /// position to another record, but with another history and time.</remarks>
    public static string OfEvent(string partition, string consumer, LogRecord record)
    {
        string hash = record.Headers.GetValueOrDefault(OutboxEvent.IdHeader) is { Length: > 0 } id ? HashOfEvent(id)
            : record.Headers.GetValueOrDefault(CursorHeader) is { Length: > 0 } first ? HashOf($"cursor:{first}")
            : record.Position > 0 ? HashOf($"cursor:{record.Cursor}")
            : throw new ArgumentException(
                $"The record has neither a position nor the header '{OutboxEvent.IdHeader}', so an inbox cannot "
                + "recognize it. Pass a record of a log.", nameof(record));
        return $"{StartOf(partition, consumer)}}}/v1/{hash}";
    }

    /// <summary>Gets the hash that ends the records of an event.</summary>
    public static string HashOfEvent(string id) => HashOf($"id:{id}");

    /// <summary>Gets the hash that ends the key of a record; null for any other key.</summary>
    public static string? HashIn(ReadOnlySpan<byte> key) =>
        key.StartsWith(Prefix) && key.Length > 2 * HashBytes && key[..^(2 * HashBytes)].EndsWith("}/v1/"u8)
            ? Encoding.UTF8.GetString(key[^(2 * HashBytes)..])
            : null;

    public static string OfPosition(string partition, string consumer, string log) =>
        $"{StartOf(partition, consumer)}{Position}{Uri.EscapeDataString(log)}";

    public static bool IsPosition(ReadOnlySpan<byte> key) =>
        key.StartsWith(Prefix) && key.IndexOf(Encoding.UTF8.GetBytes(Position)) > 0;

    private static string HashOf(string identity) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)), 0, HashBytes);

    private static string StartOf(string partition, string consumer) =>
        $"{LibraryKeys.Handled}/{consumer}/{{{OutboxRows.TagOf(partition)}";
}
