using System.Buffers.Binary;
using System.Globalization;

namespace Replication.Testing.Checkers.Streams;

/// <summary>Makes numbered records, and converts calls on a log to the values of the model "streams".</summary>
internal static class StreamValues
{
    /// <summary>The id of records that no "append" accounts for, such as an operator's probes.</summary>
    public const long Unrecorded = 0;

    /// <summary>The first id of large records. A batch of three goes into a payload file, and one of eight still fits.
    /// </summary>
    public const long FirstLarge = 1L << 40;

    private const long Damaged = -1;
    private const string Header = "id";

    /// <summary>Makes a record whose size and headers follow from its id.</summary>
    public static LogMessage Message(long id)
    {
        byte[] value = new byte[sizeof(long) + (id >= FirstLarge ? 100_000 : id % 5 == 4 ? 400 : id % 23)];
        value.AsSpan().Fill((byte)id);
        BinaryPrimitives.WriteInt64LittleEndian(value, id);
        return id % 2 == 0 ? new(value)
            : new(value, new Dictionary<string, string> { [Header] = id.ToString(CultureInfo.InvariantCulture) });
    }

    public static LogMessage[] Batch(long firstId, int count) =>
        [.. Enumerable.Range(0, count).Select(offset => Message(firstId + offset))];

    public static HistoryValue Append(long firstId, int count, bool mustSurvive) =>
        HistoryValue.FromList(firstId, count, HistoryValue.FromBoolean(mustSurvive));

    public static HistoryValue Place(LogAppendResult result) =>
        HistoryValue.FromList(result.HistoryId, result.Position);

    public static HistoryValue Place(LogCursor cursor) => HistoryValue.FromList(cursor.HistoryId, cursor.Position);

    public static HistoryValue Record(LogRecord record) =>
        HistoryValue.FromList(record.HistoryId, record.Position, IdOf(record));

    /// <summary>Gets the result of "claim", or with the cursor to store, the argument of "commit".</summary>
    public static HistoryValue Claim(LogConsumerClaim? claim) =>
        claim is null ? default : HistoryValue.FromList(claim.HistoryId, claim.Generation, Place(claim.Cursor));

    private static long IdOf(LogRecord record) =>
        BinaryPrimitives.TryReadInt64LittleEndian(record.Value.Span, out long id) && id >= 0
        && Message(id) is var sent && sent.Value.Span.SequenceEqual(record.Value.Span)
        && sent.Headers?[Header] == record.Headers.GetValueOrDefault(Header) ? id : Damaged;
}
