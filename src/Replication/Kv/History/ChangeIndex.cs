namespace Replication.Kv.History;

/// <summary>A key, and where the history holds its state before a change. A length of 0 means it was absent.</summary>
internal readonly record struct PastKey(ReadOnlyMemory<byte> Key, long Offset, int Length);

/// <summary>The first change of each key in a stretch of history, sorted by key. Immutable. Readers build it on
/// demand, so writes pay nothing for it.</summary>
internal sealed class ChangeIndex
{
    private readonly byte[] _keys;
    private readonly Entry[] _entries;

    public ChangeIndex(List<PastKey> changes, long endOffset)
    {
        changes.Sort(static (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span) is not 0 and int order
            ? order
            : left.Offset.CompareTo(right.Offset));
        List<byte> keys = [];
        List<Entry> entries = new(changes.Count);
        ReadOnlySpan<byte> last = default;
        foreach (PastKey change in changes)
        {
            if (!change.Key.Span.SequenceEqual(last))
            {
                last = change.Key.Span;
                keys.AddRange(last);
                entries.Add(new Entry(change.Offset, change.Length, keys.Count));
            }
        }

        (_keys, _entries, EndOffset) = ([.. keys], [.. entries], endOffset);
    }

    public long EndOffset { get; }

    public long MemoryBytes => 160 + _keys.Length + (16L * _entries.Length);

    public PastKey this[int at] => new(KeyAt(at), _entries[at].Offset, _entries[at].Length);

    /// <summary>Gets the entries of a range: the first, and the one after the last.</summary>
    public (int First, int End) Find(in KeyRange range) =>
        (LowerBound(range.From.Span), range.To.IsEmpty ? _entries.Length : LowerBound(range.To.Span));

    private Memory<byte> KeyAt(int at) => _keys.AsMemory((at == 0 ? 0 : _entries[at - 1].KeyEnd).._entries[at].KeyEnd);

    private int LowerBound(ReadOnlySpan<byte> key)
    {
        (int low, int high) = (0, _entries.Length);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = KeyAt(middle).Span.SequenceCompareTo(key) < 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private readonly record struct Entry(long Offset, int Length, int KeyEnd);
}
