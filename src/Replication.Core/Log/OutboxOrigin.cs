using System.Globalization;
using Replication.Codecs;
using Replication.Log.Producing;

namespace Replication.Log;

/// <summary>Where a batch of outbox events comes from. Its last record has this as a header, <c>REVISION:STORE</c>.
/// </summary>
/// <param name="Store">The store, or its partition.</param>
/// <param name="Revision">The last revision that wrote one of the events.</param>
internal readonly record struct OutboxOrigin(string Store, long Revision)
{
    public const string Header = "replication-outbox";

    /// <summary>More than the size of the header.</summary>
    public const int MaxBytes = 256;

    /// <summary>Tells cheaply whether encoded records can have the header.</summary>
    public static bool MayBeIn(ReadOnlySpan<byte> bytes) => bytes.IndexOf("replication-outbox"u8) >= 0;

    /// <summary>Reads it from a record's encoded headers; null if they have none.</summary>
    public static OutboxOrigin? TryRead(ReadOnlySpan<byte> headers) =>
        MayBeIn(headers) ? TryParse(HeaderCodec.Read(headers).GetValueOrDefault(Header)) : null;

    /// <summary>Reads the header's value; null if it is absent or malformed.</summary>
    public static OutboxOrigin? TryParse(string? text) =>
        text?.Split(':', 2) is [var number, [_, ..] store]
        && long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out long revision)
            ? new(store, revision)
            : null;

    /// <summary>Adds it to a record, at the cost of the trace context if need be. Only an event that an earlier release
    /// stored can lack the room.</summary>
    public LogMessage AddTo(LogMessage record)
    {
        Dictionary<string, string> headers = new(record.Headers!, StringComparer.Ordinal);
        string value = string.Create(CultureInfo.InvariantCulture, $"{Revision}:{Store}");
        if (!MessageHeaders.TrySet(headers, Header, value))
        {
            headers.Remove(MessageHeaders.TraceParent);
            headers.Remove(MessageHeaders.TraceState);
            MessageHeaders.TrySet(headers, Header, value);
        }

        return record with { Headers = headers };
    }
}
