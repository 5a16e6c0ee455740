using Replication.Kv.History;
using Replication.Kv.Shell;

namespace Replication.Kv.Watching;

/// <summary>The keys of some consecutive revisions. A pass reads them without a lock, and then matches them.</summary>
internal sealed class HistorySlice
{
    private readonly List<HistoryMark> _revisions = [];
    private readonly List<PastKey> _keys = [];

    /// <summary>Reads the revisions that begin within some bytes after a position.</summary>
    public HistorySlice(HistoryReader history, StoreHead head, HistoryMark start, int bytes)
    {
        (Head, Start, End) = (head, start, start);
        while (End.Offset < Math.Min(head.EndOffset, start.Offset + bytes))
        {
            history.ReadKeys(End.Offset, _keys);
            End = history.ReadHeader(End.Offset, out _);
            _revisions.Add(End);
        }

        End = End.Offset == head.EndOffset ? End with { Revision = head.Revision } : End;
    }

    public StoreHead Head { get; }

    public HistoryMark Start { get; }

    public HistoryMark End { get; }

    /// <summary>Gets the end of the history if there are revisions after a position, all are in the head's own
    /// buffer, and none changes a watched key. Otherwise returns null.</summary>
    public static HistoryMark? EndOfUnwatchedTail(StoreHead head, HistoryMark position, WatchIndex index)
    {
        long tailOffset = head.EndOffset - head.TailBytes;
        if (position.Offset < tailOffset || position.Offset >= head.EndOffset || !ChangeFeed.Retains(head, position))
        {
            return null;
        }

        for (int at = (int)(position.Offset - tailOffset); position.Offset < head.EndOffset;)
        {
            position = ChangeRecord.ReadMark(head.Tail.AsSpan(at));
            for (at += ChangeRecord.RevisionHeaderBytes; tailOffset + at < position.Offset;)
            {
                ChangeRecord change = new(head.Tail.AsMemory(at));
                if (index.Contains(change.Key.Span))
                {
                    return null;
                }

                at += change.Length;
            }
        }

        return position with { Revision = head.Revision };
    }

    /// <summary>Lists in revision order what each watched range gets, with the position before that revision.</summary>
    public IEnumerable<(LinkedList<StoreWatch> Watches, WatchMatch Match, HistoryMark Before)> Match(WatchIndex index)
    {
        List<WatchIndex.Node> found = [], touched = [];
        (HistoryMark before, int next) = (Start, 0);
        foreach (HistoryMark revision in _revisions)
        {
            for (long offset = before.Offset + ChangeRecord.RevisionHeaderBytes; offset < revision.Offset; next++)
            {
                (ReadOnlyMemory<byte> key, long previousAt, int previousBytes) = _keys[next];
                found.Clear();
                index.Find(key.Span, found);
                WatchMatch? single = null;
                foreach (WatchIndex.Node range in found)
                {
                    if (range.Match is null)
                    {
                        range.Match = single ??= new WatchMatch(revision, before.Offset, offset, _keys[next]);
                        touched.Add(range);
                    }
                    else
                    {
                        range.Match = range.Match.Extend(offset, _keys[next]);
                    }
                }

                offset = previousAt + previousBytes;
            }

            foreach (WatchIndex.Node range in touched)
            {
                yield return (range.Watches, range.Match!, before);
                range.Match = null;
            }

            touched.Clear();
            before = revision;
        }
    }
}
