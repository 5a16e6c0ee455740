using System.Security.Cryptography;
using System.Text;

namespace Replication.Testing.Checkers;

/// <summary>Converts a store's requests and results to the values that <see cref="StoreCheck"/> reads.</summary>
public static class StoreValues
{
    private const int MaxLiteralBytes = 64;

    /// <summary>Gets a duration in nanoseconds.</summary>
    public static HistoryValue Duration(TimeSpan duration) => duration.Ticks * TimeSpan.NanosecondsPerTick;

    /// <summary>Gets the argument of "txn": <c>[[key, value or null, lease, ttl], ...]</c>.</summary>
    /// <exception cref="ArgumentException">An operation is neither a put nor a delete.</exception>
    public static HistoryValue Writes(IEnumerable<TxnOperation> operations) => List(operations, write =>
        write.Kind is TxnOperationKind.Put or TxnOperationKind.Delete
            ? HistoryValue.FromList(
                Text(write.Key), write.Kind == TxnOperationKind.Put ? Value(write.Value) : default, write.LeaseId,
                Duration(write.Ttl ?? TimeSpan.Zero))
            : throw new ArgumentException($"{write.Kind} cannot be checked. Use Put or Delete.", nameof(operations)));

    /// <summary>Gets the argument of "read": <c>[from, to, [[level, bound, revision, timestamp], ...]]</c>.</summary>
    public static HistoryValue Read(KeyRange range, ReadConsistency consistency)
    {
        List<HistoryValue> levels = [];
        for (ReadConsistency? next = consistency; next is { } level; next = level.Fallback)
        {
            levels.Add(HistoryValue.FromList(
                Name(level.Level), Duration(level.MaxStaleness), level.Revision, level.Timestamp.Value));
        }

        return HistoryValue.FromList(Text(range.From), Text(range.To), HistoryValue.FromList([.. levels]));
    }

    /// <summary>Gets the argument of "feed" and "watch": <c>[from, to, first revision, with previous]</c>.</summary>
    public static HistoryValue Query(ChangeQuery query)
    {
        ArgumentNullException.ThrowIfNull(query);
        return HistoryValue.FromList(
            Text(query.Range.From), Text(query.Range.To), query.FromRevision,
            HistoryValue.FromBoolean(query.IncludePrevious));
    }

    /// <summary>Gets the result of "read" for a page that holds the whole range:
    /// <c>[revision, [[key, value, mod revision], ...], level, staleness or null, timestamp]</c>.</summary>
    public static HistoryValue Result(KeyValuePage page)
    {
        ArgumentNullException.ThrowIfNull(page);
        return HistoryValue.FromList(
            page.Revision,
            List(page.Items, item => HistoryValue.FromList(Text(item.Key), Value(item.Value), item.ModRevision)),
            Name(page.Level), page.Staleness is { } bound ? Duration(bound) : default, page.Position.Timestamp.Value);
    }

    /// <summary>Gets the result of "read" for one key, in the same form as for a page.</summary>
    public static HistoryValue Result(StoreBytes key, KeyValueReadResult read) => Result(new KeyValuePage
    {
        Items = read.Found ? [new() { Key = key.Memory, Value = read.Value, ModRevision = read.ModRevision }] : [],
        Level = read.Level,
        Position = read.Position,
        Staleness = read.Staleness,
    });

    /// <summary>Gets the result of "feed" and "watch":
    /// <c>[revision, [[revision, key, value or null, previous or null, timestamp, lease], ...]]</c>.</summary>
    public static HistoryValue Result(ChangeBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return HistoryValue.FromList(batch.Revision, List(batch.Changes, change => HistoryValue.FromList(
            change.Revision, Text(change.Item.Key), change.IsDelete ? default : Value(change.Item.Value),
            change.Previous is { } previous ? Value(previous.Value) : default, change.Timestamp.Value,
            change.Item.LeaseId)));
    }

    private static HistoryValue List<T>(IEnumerable<T> items, Func<T, HistoryValue> convert) =>
        HistoryValue.FromList([.. items.Select(convert)]);

    private static HistoryValue Name(ReadLevel level) => HistoryValue.FromText(level.ToString());

    // Latin-1 maps each byte to one character, so ordinal order is the store's key order.
    private static HistoryValue Text(ReadOnlyMemory<byte> bytes) =>
        HistoryValue.FromText(Encoding.Latin1.GetString(bytes.Span));

    private static HistoryValue Value(ReadOnlyMemory<byte> bytes) => bytes.Length <= MaxLiteralBytes
        ? Text(bytes)
        : HistoryValue.FromText($"sha256:{Convert.ToHexString(SHA256.HashData(bytes.Span))}");
}
