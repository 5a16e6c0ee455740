namespace Replication.Kv.Transactions;

/// <summary>Neighboring stored keys that one range delete has removed.</summary>
/// <param name="first">The first key.</param>
/// <param name="place">How many single changes the transaction had made before.</param>
internal sealed class DeletedRun(ReadOnlyMemory<byte> first, int place)
{
    public ReadOnlyMemory<byte> First { get; } = first;

    public ReadOnlyMemory<byte> Last { get; set; } = first;

    public int Place => place;

    /// <summary>Gets or sets whether a later operation has written one of the keys again.</summary>
    public bool HasPuts { get; set; }
}

/// <summary>The range deletes of a transaction, as runs that do not overlap. Their number grows with the operations,
/// not with the keys.</summary>
internal sealed class DeletedRuns
{
    private readonly List<DeletedRun> _byKey = [];
    private readonly List<DeletedRun> _byTime = [];
    private DeletedRun? _open;

    public IReadOnlyList<DeletedRun> InOrderOfDeletion => _byTime;

    public DeletedRun? Find(ReadOnlySpan<byte> key) =>
        CountThrough(key) is > 0 and int count && key.SequenceCompareTo(_byKey[count - 1].Last.Span) <= 0
            ? _byKey[count - 1]
            : null;

    /// <summary>Starts a range delete, which then adds its keys in ascending order.</summary>
    public void BeginRange() => _open = null;

    /// <summary>Adds a key that is in no run.</summary>
    public void Add(ReadOnlyMemory<byte> key, int place)
    {
        int at = CountThrough(key.Span);
        if (_open is not null && _byKey[at - 1] == _open)
        {
            _open.Last = key;
            return;
        }

        _open = new DeletedRun(key, place);
        _byKey.Insert(at, _open);
        _byTime.Add(_open);
    }

    // Counts the runs that start at or before a key.
    private int CountThrough(ReadOnlySpan<byte> key)
    {
        (int low, int high) = (0, _byKey.Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = _byKey[middle].First.Span.SequenceCompareTo(key) <= 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}
