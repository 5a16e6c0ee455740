using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Shell;

/// <summary>The state of a store at a retained revision. A key that has changed since had the previous state of its
/// first later change; any other key had its current state.</summary>
internal sealed class PastState(EngineSnapshot current, HistoryReader history, HistoryMark at)
{
    private const int MinWindow = 64;
    private const int MaxWindow = 16_384;
    private const int MaxWindowBytes = 4 << 20;

    public KeyValueItem? Get(ReadOnlyMemory<byte> key)
    {
        if (current.Find(KeySpace.User, key.Span) is { } version && version.Revisions.Mod <= at.Revision)
        {
            return KeyValueItem.Of(current.RecordOf(version));
        }

        KeyRange range = KeyRange.Key(key);
        foreach (ChangeIndex index in history.IndexesFrom(at.Offset, range))
        {
            if (index.Find(range) is var (first, end) && first < end)
            {
                return index[first].Length == 0 ? null : Load(index[first], withValue: true);
            }
        }

        return null;
    }

    /// <summary>Scans in windows of a bounded size, each of which takes one pass over the indexes.</summary>
    public IEnumerable<KeyValueItem> Scan(RangeQuery query, CancellationToken cancellationToken)
    {
        int size = query.CountOnly ? MaxWindow : Math.Clamp(query.Limit, MinWindow, MaxWindow) + 1;
        for (KeyRange rest = query.Range; ; size = Math.Min(2 * size, MaxWindow))
        {
            List<Row> live = ReadLive(rest, query, ref size);
            SortedSet<Candidate> window = FillWindow(live, rest, query.Reverse, size, cancellationToken);
            foreach (Candidate key in window)
            {
                if (key.Unchanged is { } version)
                {
                    yield return KeyValueItem.Of(
                        version, query.NeedsValues ? current.RecordOf(version).Value : default);
                }
                else if (key.Past.Length > 0)
                {
                    yield return query.CountOnly ? default : Load(key.Past, query.NeedsValues);
                }
            }

            if (window.Count < size)
            {
                yield break;
            }

            rest = rest.After(window.Max.Past.Key, query.Reverse);
        }
    }

    // Reads the first current keys of a range, and shrinks the window if they fill its bytes.
    private List<Row> ReadLive(KeyRange range, RangeQuery query, ref int size)
    {
        List<Row> live = [];
        long bytes = 0;
        foreach (Row row in current.Rows(KeySpace.User, range.From, range.To, query.Reverse, query.NeedsValues))
        {
            live.Add(row);
            bytes += row.Key.Length + row.Stored.Length;
            if (live.Count == size || bytes >= MaxWindowBytes)
            {
                size = live.Count;
                break;
            }
        }

        return live;
    }

    // Collects the first keys of a range that exist now or have changed since the revision.
    private SortedSet<Candidate> FillWindow(
        List<Row> live, KeyRange range, bool reverse, int size, CancellationToken cancellationToken)
    {
        SortedSet<Candidate> window = new(Comparer<Candidate>.Create(
            (left, right) => (reverse ? -1 : 1) * left.Past.Key.Span.SequenceCompareTo(right.Past.Key.Span)));
        range = live.Count == size ? range.Through(live[^1].Key, reverse) : range;
        window.UnionWith(live.Where(version => version.Revisions.Mod <= at.Revision)
            .Select(version => new Candidate(new PastKey(version.Key, 0, 0), version)));
        foreach (ChangeIndex index in history.IndexesFrom(at.Offset, range, reverse, size))
        {
            cancellationToken.ThrowIfCancellationRequested();
            (int first, int end) = index.Find(range);
            for (int i = 0; i < Math.Min(end - first, size); i++)
            {
                // The set keeps the earlier of two changes to a key.
                if (window.Add(new Candidate(index[reverse ? end - 1 - i : first + i], null)) && window.Count > size)
                {
                    window.Remove(window.Max);
                    range = range.Through(window.Max.Past.Key, reverse);
                }
            }
        }

        return window;
    }

    // Copies, so that a page of small values does not keep a chunk in memory for each.
    private KeyValueItem Load(in PastKey key, bool withValue) => ChangeRecord.ReadPrevious(
        key.Key, history.Read(key.Offset, withValue ? key.Length : ChangeRecord.PreviousHeaderBytes).ToArray());

    private readonly record struct Candidate(PastKey Past, Row? Unchanged);
}
