using System.Buffers;
using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Replication.Codecs;
using Replication.Kv.Transactions;
using Replication.Log;
using Replication.Log.Producing;
using Replication.Primitives;

namespace Replication.Patterns.Collections;

/// <summary>The stored form of events that wait for their relay.</summary>
/// <remarks>A key is <c>_outbox/LOG/{TAG}/~REVISION/WRITE/INDEX</c>. The tag selects its item's partition. The store
/// fills in the revision, so key order is commit order. The random write id keeps keys unique across histories, so a
/// late delete cannot remove another event.</remarks>
internal static class OutboxRows
{
    private const int Version = 1;

    private static readonly ConcurrentDictionary<(int Index, int Count), int> Tags = new();

    public static KeyRange RangeOf(string log) => KeyRange.Prefix(PrefixOf(log));

    /// <summary>Gets what precedes the revision in the keys that a store writes.</summary>
    public static string StartOf(string store, string log) => $"{PrefixOf(log)}{{{TagOf(store)}}}/";

    public static TxnOperation[] PutsOf(string store, string log, byte[][] rows)
    {
        string start = StartOf(store, log);
        string write = $"{start}~0000000000000000/{Guid.NewGuid():N}";
        return [.. rows.Select((row, at) => TxnOperation.Put($"{write}/{at:x8}", row).StampedAt(start.Length))];
    }

    /// <summary>Finds where the key of a row has its revision; 0 if the key has another form.</summary>
    public static int StampOffsetOf(ReadOnlySpan<byte> key) =>
        key.IndexOf("}/~"u8) is > 0 and int tagEnd && key.Length - tagEnd > "}/~0000000000000000".Length
            ? tagEnd + 2
            : 0;

    /// <summary>Gets the revision in a key; null if it has none.</summary>
    public static long? RevisionOf(ReadOnlySpan<byte> key) => StampOffsetOf(key) is > 0 and int offset
        && long.TryParse(key.Slice(offset + 1, 16), NumberStyles.AllowHexSpecifier, null, out long revision)
            ? revision
            : null;

    /// <summary>Deletes rows, in as many transactions as the store's limits need.</summary>
    public static async Task DeleteAsync(IKeyValueStore store, KeyValueItem[] rows, CancellationToken stop)
    {
        if (rows is [])
        {
            return;
        }

        try
        {
            var deletes = new KeyValueTransaction().Then(Array.ConvertAll(rows, row => TxnOperation.Delete(row.Key)));
            (await store.TryCommitAsync(deletes, default, stop).ConfigureAwait(false)).EnsureCommitted();
        }
        catch (ArgumentException) when (rows.Length > 1)
        {
            // The store's limits on a batch are below the defaults.
            await DeleteAsync(store, rows[..(rows.Length / 2)], stop).ConfigureAwait(false);
            await DeleteAsync(store, rows[(rows.Length / 2)..], stop).ConfigureAwait(false);
        }
    }

    /// <summary>Gets the name of the log from the key of a row.</summary>
    public static string LogOf(ReadOnlySpan<byte> key) =>
        Uri.UnescapeDataString(Encoding.UTF8.GetString(key).Split('/')[1]);

    /// <summary>Gives an event its id. Refuses one that the log would refuse, since it would block the rest.</summary>
    public static byte[] Encode(OutboxEvent outboxEvent, string key, bool isPartitioned = false)
    {
        ArgumentNullException.ThrowIfNull(outboxEvent);
        Dictionary<string, string> headers = new()
        {
            [OutboxEvent.IdHeader] = Guid.NewGuid().ToString(),
            [OutboxEvent.TypeHeader] = outboxEvent.Type,
            [OutboxEvent.KeyHeader] = key,
        };
        if (isPartitioned)
        {
            headers[PartitionedLog.KeyHeader] = key;
        }

        int limit = HeaderCodec.MaxTextBytes - OutboxOrigin.MaxBytes;
        string? invalid = HeaderCodec.Check(headers, out long bytes);
        if ((bytes > limit ? $"{bytes} bytes of headers; the limit is {limit}" : invalid) is { } problem)
        {
            throw new ArgumentException($"The event has {problem}. Shorten its type or the item's id.");
        }

        ArrayBufferWriter<byte> buffer = new();
        using (Utf8JsonWriter writer = new(buffer))
        {
            writer.WriteStartObject();
            writer.WriteNumber("version", Version);
            writer.WriteStartObject("headers");
            foreach ((string name, string value) in MessageHeaders.CopyWithTrace(headers)!)
            {
                writer.WriteString(name, value);
            }

            writer.WriteEndObject();
            writer.WritePropertyName("data");
            writer.WriteRawValue(outboxEvent.Data);
            writer.WriteEndObject();
        }

        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Reads an event; null if the row is none that a log could take.</summary>
    /// <exception cref="ReplicationException">It is from a later release, so its item is unknown.</exception>
    public static LogMessage? TryDecode(KeyValueItem row)
    {
        try
        {
            using var document = JsonDocument.Parse(row.Value, new() { MaxDepth = int.MaxValue });
            JsonElement root = document.RootElement;
            if (root.GetProperty("version").GetInt32() > Version)
            {
                throw new ReplicationException(
                    $"Key '{Encoding.UTF8.GetString(row.Key.Span)}' is an event of a later release, and later events "
                    + "wait behind it. Upgrade this instance, or delete the key.");
            }

            Dictionary<string, string> headers = root.GetProperty("headers").EnumerateObject()
                .ToDictionary(header => header.Name, header => header.Value.ToString());
            return HeaderCodec.Check(headers, out _) is null
                ? new LogMessage(JsonMarshal.GetRawUtf8Value(root.GetProperty("data")).ToArray(), headers)
                : null;
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException
            or FormatException or ArgumentException)
        {
            return null;
        }
    }

    // Escaping leaves only ASCII, without slashes or braces.
    public static string PrefixOf(string log) => $"{LibraryKeys.Outbox}/{Uri.EscapeDataString(log)}/";

    /// <summary>Gets a tag that selects the partition of a group's name.</summary>
    public static int TagOf(string store) => PartitionName.TryParse(store, out PartitionName name)
        ? Tags.GetOrAdd((name.Index, name.Count), static partition => Enumerable.Range(0, int.MaxValue)
            .First(tag => PartitionKey.PartitionOf($"{tag}", partition.Count) == partition.Index))
        : 0;
}
