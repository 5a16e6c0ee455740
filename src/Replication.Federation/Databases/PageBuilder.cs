namespace Replication.Federation.Databases;

/// <summary>Collects the rows of one read from a database, and checks that their keys ascend.</summary>
internal sealed class PageBuilder
{
    /// <summary>Leaves room for the framing of all items within the 3 MiB of a store's page.</summary>
    public const int MaxBytes = 2 << 20;

    public const int MaxItems = 1000;

    private static readonly byte[] FirstKey = [0];

    private readonly List<KeyValueItem> _items = [];
    private readonly int _limit;
    private readonly string? _rowsOf;
    private long _bytes;
    private bool _hasMore;

    public PageBuilder(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, SqlTable? table = null)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);

        // Copies, because the query of a cancelled read may outlive the call.
        (From, To, _limit) = (from.IsEmpty ? FirstKey : from.ToArray(), to.ToArray(), Math.Min(limit, MaxItems));
        _rowsOf = table is { Value: null } ? table.Name : null;
    }

    /// <summary>Gets the first key. It is never empty, which leaves out a row with an empty key.</summary>
    public byte[] From { get; }

    public byte[] To { get; }

    /// <summary>Gets how many rows to query. The extra one shows whether the range continues or a key repeats.
    /// </summary>
    public int Rows => _limit + 1;

    public int Count => _items.Count;

    public IReadOnlyList<KeyValueItem> Items => _items;

    public bool HasMore => _hasMore;

    /// <summary>Gets whether the query should return empty values.</summary>
    public bool KeysOnly { get; init; }

    public static PageBuilder ForRange(RangeQuery query, int maxItems = MaxItems, SqlTable? table = null)
    {
        ArgumentNullException.ThrowIfNull(query);
        return query.Reverse
            ? throw new NotSupportedException("A database source does not support reverse scans.")
            : new(query.Range.From, query.Range.To, Math.Min(query.Limit, maxItems), table)
            {
                KeysOnly = query.KeysOnly,
            };
    }

    public static PageBuilder ForKey(ReadOnlyMemory<byte> key, SqlTable? table = null) => key.IsEmpty
        ? throw new ArgumentException("The key is empty; it needs at least one byte.", nameof(key))
        : new(key, default, 1, table);

    /// <summary>Returns false once the page is complete.</summary>
    public bool TryAdd(byte[] key, byte[] value)
    {
        if (To.Length > 0 && key.SequenceCompareTo(To) >= 0)
        {
            return false;
        }

        // The message names no key, because a policy may hide it from the caller.
        if (_items is [.., var last] ? key.SequenceCompareTo(last.Key.Span) <= 0 : key.SequenceCompareTo(From) < 0)
        {
            throw new ReplicationException(
                "The database returned a key twice or out of order. KeyColumn must be unique and match KeyType.");
        }

        _bytes += key.Length + value.Length;
        _hasMore = _items.Count == _limit || (_bytes > MaxBytes && _items.Count > 0);
        if (!_hasMore)
        {
            _items.Add(new() { Key = key, Value = value, Table = _rowsOf });
        }

        return !_hasMore;
    }

    /// <summary>Removes all rows, for another attempt.</summary>
    public void Clear()
    {
        _items.Clear();
        (_bytes, _hasMore) = (0, false);
    }

    /// <summary>Estimates how many rows like those seen so far fill a page. The page must not be empty.</summary>
    public int EstimateCapacity() =>
        (int)Math.Clamp((long)MaxBytes * (_items.Count + (_hasMore ? 1 : 0)) / _bytes, 1, MaxItems);

    public KeyValuePage ToPage(ReadLevel level, TimeSpan? staleness = null) =>
        new() { Items = _items, HasMore = _hasMore, Level = level, Staleness = Staleness(level, staleness) };

    public KeyValueReadResult ToResult(ReadLevel level, TimeSpan? staleness = null) => new()
    {
        Found = _items.Count > 0,
        Value = _items.FirstOrDefault().Value,
        Table = _items.FirstOrDefault().Table,
        Level = level,
        Staleness = Staleness(level, staleness),
    };

    private static TimeSpan? Staleness(ReadLevel level, TimeSpan? measured) =>
        level == ReadLevel.Linearizable ? TimeSpan.Zero : measured;
}
