using Replication.Kv.History;

namespace Replication.Kv.Shell;

/// <summary>Decodes changes once for the watchers that read the same keys at the same position. Thread-safe.</summary>
internal sealed class RecentChanges
{
    // Weak, so that an idle store holds no batches.
    private readonly WeakReference<Entry?>?[] _slots = new WeakReference<Entry?>?[16];
    private readonly WeakReference<Stretch?> _skipped = new(null);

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
            // Idle watchers share a position, and each reads from there to report progress.
            if (_skipped.TryGetTarget(out Stretch? skipped) && skipped.Span == span
                && !skipped.Changes(query.Range, history))
            {
                position = skipped.End;
                return [];
            }

            List<KeyValueChange> changes = history.ReadChanges(ref position, query);
            if (changes.Count == 0)
            {
                _skipped.SetTarget(new Stretch(span, position));
                return changes;
            }

            slot.SetTarget(entry = new Entry(changes, span, query, position));
        }

        position = entry.End;
        return entry;
    }

    private sealed record Stretch((long From, long To) Span, HistoryMark End)
    {
        private ChangeIndex? _keys;

        public bool Changes(KeyRange range, HistoryReader history)
        {
            (int first, int last) = (_keys ??= history.BuildIndex(Span.From, Span.To)).Find(range);
            return first < last;
        }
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
