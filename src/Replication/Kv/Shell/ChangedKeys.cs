using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Kv.Shell;

/// <summary>Walks the keys of a range that changed after an offset of the history, each with its first such change.
/// </summary>
/// <remarks>It reads in windows of a bounded size, each of which takes one pass over the indexes.</remarks>
internal sealed class ChangedKeys(
    EngineSnapshot state, HistoryReader history, long offset, RangeQuery query, CancellationToken token)
{
    private const int MinWindow = 64;
    private const int MaxWindow = 16_384;
    private const int MaxWindowBytes = 4 << 20;

    private readonly List<PastKey> _window = [];
    private int _size = query.CountOnly ? MaxWindow : Math.Clamp(query.Limit, MinWindow, MaxWindow) + 1;
    private int _next;
    private KeyRange _unread = query.Range;
    private bool _hasUnread = true;

    /// <summary>Takes the next change, unless its key comes after a given one. An empty key sets no limit.</summary>
    public bool TryTake(ReadOnlySpan<byte> through, out PastKey change)
    {
        while (_next == _window.Count && _hasUnread && (through.IsEmpty || _unread.Contains(through)))
        {
            Fill();
        }

        bool isDue = _next < _window.Count && (through.IsEmpty || Compare(_window[_next].Key.Span, through) <= 0);
        change = isDue ? _window[_next++] : default;
        return isDue;
    }

    private int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) =>
        query.Reverse ? right.SequenceCompareTo(left) : left.SequenceCompareTo(right);

    private void Fill()
    {
        _window.Clear();
        ReadOnlyMemory<byte> last = FindWindowEnd();
        KeyRange range = last.IsEmpty ? _unread : _unread.Through(last, query.Reverse);
        foreach (ChangeIndex index in history.IndexesFrom(offset, range, query.Reverse, _size))
        {
            token.ThrowIfCancellationRequested();
            (int first, int end) = index.Find(range);
            for (int i = 0; i < Math.Min(end - first, _size); i++)
            {
                _window.Add(index[query.Reverse ? end - 1 - i : first + i]);
            }

            if (_window.Count >= 2 * _size)
            {
                SortAndTrim();
                range = _window.Count == _size ? range.Through(_window[^1].Key, query.Reverse) : range;
            }
        }

        SortAndTrim();
        last = _window.Count == _size ? _window[^1].Key : last;
        (_next, _size) = (0, Math.Min(2 * _size, MaxWindow));
        (_unread, _hasUnread) = (_unread.After(last, query.Reverse), !last.IsEmpty);
    }

    // Without an end among the current rows, each page could search the indexes to the end of the whole range.
    private byte[] FindWindowEnd()
    {
        (int count, long bytes) = (0, 0);
        using Cursor rows = state.OpenCursor(KeySpace.User, _unread.From, _unread.To, query.Reverse);
        for (bool hasRow = rows.Seek(default); hasRow; hasRow = rows.MoveNext())
        {
            (count, bytes) = (count + 1, bytes + rows.Key.Length + (query.NeedsValues ? rows.Content.Length : 0));
            if (count == _size || bytes >= MaxWindowBytes)
            {
                return rows.Key.ToArray();
            }
        }

        return [];
    }

    // Keeps the earliest change of each of the first keys.
    private void SortAndTrim()
    {
        _window.Sort((left, right) => Compare(left.Key.Span, right.Key.Span) is not 0 and int order
            ? order
            : left.Offset.CompareTo(right.Offset));
        int kept = 0;
        for (int i = 0; i < _window.Count && kept < _size; i++)
        {
            if (kept == 0 || !_window[i].Key.Span.SequenceEqual(_window[kept - 1].Key.Span))
            {
                _window[kept++] = _window[i];
            }
        }

        _window.RemoveRange(kept, _window.Count - kept);
    }
}
