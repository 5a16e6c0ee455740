namespace Replication.Kv.EtcdMode.Shell;

/// <summary>Remembers how many keys recent paged lists have left. Thread-safe.</summary>
/// <remarks>Every page reports the count of its whole range, so counting each anew would be quadratic. Clients spread
/// their pages over the nodes, so a page need not start where the last one here ended: only the gap is counted.
/// </remarks>
internal sealed class RangeCounts
{
    private const int Capacity = 256;

    // Oldest first.
    private readonly List<Entry> _entries = [];
    private long _counted;

    /// <summary>Gets how many keys it has had to count.</summary>
    public long CountedKeys => Interlocked.Read(ref _counted);

    /// <summary>Counts the keys that follow a page.</summary>
    /// <param name="state">The history and the revision that are read.</param>
    /// <param name="range">The range of the request.</param>
    /// <param name="passed">How many keys it has outside <paramref name="rest"/>.</param>
    /// <param name="rest">The part after the page.</param>
    /// <param name="count">Counts a range by walking it.</param>
    public long CountRest((long, long) state, KeyRange range, long passed, KeyRange rest, Func<KeyRange, long> count)
    {
        (Entry? outer, Entry? inner) = FindNearest(state, rest);
        long keys = outer is not null ? outer.Keys - CountBeforeRest(outer.Range)
            : inner is not null ? inner.Keys + CountGap(rest, inner.Range)
            : Walk(rest);

        // A bound may be a slice of a row or of a request.
        Entry entry = new(state, new() { From = rest.From.ToArray(), To = rest.To.ToArray() }, keys);
        lock (_entries)
        {
            if ((outer is null || !_entries.Remove(outer)) && _entries.Count == Capacity)
            {
                _entries.RemoveAt(0);
            }

            _entries.Add(entry);
        }

        return keys;

        long CountBeforeRest(KeyRange known) =>
            Extends(known, range) ? CountGap(known, range) + passed : CountGap(known, rest);

        long CountGap(KeyRange larger, KeyRange smaller) =>
            !larger.From.Span.SequenceEqual(smaller.From.Span) ? Walk(larger with { To = smaller.From })
            : !larger.To.Span.SequenceEqual(smaller.To.Span) ? Walk(larger with { From = smaller.To })
            : 0;

        long Walk(KeyRange part)
        {
            long found = count(part);
            Interlocked.Add(ref _counted, found);
            return found;
        }
    }

    private static bool Extends(KeyRange larger, KeyRange smaller) => smaller.IsWithin(larger)
        && (larger.From.Span.SequenceEqual(smaller.From.Span) || larger.To.Span.SequenceEqual(smaller.To.Span));

    // Finds the smallest known range that extends the rest, and the largest that the rest extends.
    private (Entry? Outer, Entry? Inner) FindNearest((long, long) state, KeyRange rest)
    {
        lock (_entries)
        {
            IEnumerable<Entry> known = _entries.Where(entry => entry.State == state);
            return (
                known.Where(entry => Extends(entry.Range, rest)).MinBy(entry => entry.Keys),
                known.Where(entry => Extends(rest, entry.Range)).MaxBy(entry => entry.Keys));
        }
    }

    private sealed class Entry((long, long) state, KeyRange range, long keys)
    {
        public (long, long) State => state;

        public KeyRange Range => range;

        public long Keys => keys;
    }
}
