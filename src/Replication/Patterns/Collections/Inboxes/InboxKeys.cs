using System.Security.Cryptography;
using System.Text;
using Replication.Log;

namespace Replication.Patterns.Collections;

/// <summary>The keys of an inbox: <c>_handled/CONSUMER/{TAG}/v1/HASH</c> for an event, and
/// <c>_handled/CONSUMER/{TAG}/!position/LOG</c> for its consumer. The tag selects the partition.</summary>
internal static class InboxKeys
{
    private const string Position = "}/!position/";
    private const int HashBytes = 16;

    /// <summary>Gets the key that records an event.</summary>
    /// <remarks>The outbox may send an event again at another position, but with the same id. A failover may give a
    /// position to another record, but with another history and time.</remarks>
    public static string OfEvent(string partition, string consumer, LogRecord record)
    {
        string id = record.Headers.GetValueOrDefault(OutboxEvent.IdHeader) is { Length: > 0 } header ? $"id:{header}"
            : record.Position > 0 ? $"cursor:{record.Cursor}"
            : throw new ArgumentException(
                $"The record has neither a position nor the header '{OutboxEvent.IdHeader}', so an inbox cannot "
                + "recognize it. Pass a record of a log.", nameof(record));
        string hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(id)), 0, HashBytes);
        return $"{StartOf(partition, consumer)}}}/v1/{hash}";
    }

    public static string OfPosition(string partition, string consumer, string log) =>
        $"{StartOf(partition, consumer)}{Position}{Uri.EscapeDataString(log)}";

    public static bool IsPosition(ReadOnlySpan<byte> key) =>
        key.StartsWith(Encoding.UTF8.GetBytes($"{LibraryKeys.Handled}/"))
        && key.IndexOf(Encoding.UTF8.GetBytes(Position)) > 0;

    private static string StartOf(string partition, string consumer) =>
        $"{LibraryKeys.Handled}/{consumer}/{{{OutboxRows.TagOf(partition)}";
}
