using Replication.Kv.History;

namespace Replication.Kv.Shell;

/// <summary>Decodes changes once for the watchers that read the same keys at the same position. Thread-safe.</summary>
internal sealed class RecentChanges
{
    // Weak, so that an idle store holds no batches.
    private readonly WeakReference<Entry?>?[] _slots = new WeakReference<Entry?>?[16];

    public IReadOnlyList<KeyValueChange> Read(
        HistoryReader history, StoreHead head, ref HistoryMark position, ChangeQuery query)
    {
        (long From, long To) span = (position.Offset, Math.Min(head.EndOffset, position.Offset + query.MaxBytes));
        if (span.From >= span.To)
        {
            return [];
        }

        WeakReference<Entry?> slot = _slots[span.GetHashCode() & (_slots.Length - 1)] ??= new(null);
        if (!slot.TryGetTarget(out Entry? entry) || !entry.Matches(span, query))
        {
            List<KeyValueChange> changes = history.ReadChanges(ref position, query);
            if (changes.Count == 0)
            {
                return changes;
            }

            slot.SetTarget(entry = new Entry(changes, span, query, position));
        }

        position = entry.End;
        return entry;
    }

    private sealed class Entry(List<KeyValueChange> changes, (long, long) span, ChangeQuery query, HistoryMark end)
        : System.Collections.ObjectModel.ReadOnlyCollection<KeyValueChange>(changes)
    {
        // The caller may reuse its buffers.
        private readonly byte[] _from = query.Range.From.ToArray();
        private readonly byte[] _to = query.Range.To.ToArray();
        private readonly bool _hasPrevious = query.IncludePrevious;

        public HistoryMark End => end;

        public bool Matches((long, long) wanted, ChangeQuery other) =>
            span == wanted && other.IncludePrevious == _hasPrevious
            && other.Range.From.Span.SequenceEqual(_from) && other.Range.To.Span.SequenceEqual(_to);
    }
}
