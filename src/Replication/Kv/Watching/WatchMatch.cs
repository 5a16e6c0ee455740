using Replication.Kv.History;
using Replication.Kv.Shell;

namespace Replication.Kv.Watching;

/// <summary>Where the history holds the changes that one revision made to one range. The watches of the range share
/// it, and all ranges share the match of a single change. Thread-safe once it is queued.</summary>
internal sealed class WatchMatch
{
    /// <summary>The heap that it takes, with its place in a queue.</summary>
    public const int MemoryBytes = 144;

    private readonly long _from;
    private long _to;
    private int _count;
    private int _bytes;
    private int _previousCount;
    private int _previousBytes;

    // Weak, so that a stalled watch keeps no values in memory.
    private WeakReference<SharedChange[]>? _changes;
    private WeakReference<SharedChange[]>? _changesWithPrevious;

    public WatchMatch(in HistoryMark revision, long revisionOffset, long offset, in PastKey change)
    {
        (End, RevisionOffset, _from) = (revision, revisionOffset, offset);
        Count(offset, change);
    }

    public HistoryMark End { get; }

    public long RevisionOffset { get; }

    /// <summary>Gets the position that the history must retain for the changes to be read.</summary>
    public HistoryMark Start => new(End.Revision - 1, default, RevisionOffset);

    /// <summary>Gets or sets how many watches have queued it.</summary>
    public int Readers { get; set; }

    /// <summary>Adds a later change of the revision, to a copy if other ranges may share this match.</summary>
    public WatchMatch Extend(long offset, in PastKey change)
    {
        WatchMatch match = _count == 1 ? (WatchMatch)MemberwiseClone() : this;
        match.Count(offset, change);
        return match;
    }

    public ResultSize SizeOf(bool includePrevious) =>
        includePrevious ? new((long)_bytes + _previousBytes, _count + _previousCount) : new(_bytes, _count);

    /// <summary>Gets the changes if another watch has read them recently.</summary>
    public SharedChange[]? Find(bool includePrevious) =>
        Volatile.Read(ref CacheOf(includePrevious)) is { } weak && weak.TryGetTarget(out SharedChange[]? changes)
            ? changes
            : null;

    public SharedChange[] Read(HistoryReader history, KeyRange range, bool includePrevious)
    {
        var changes = new SharedChange[_count];
        int at = 0;
        foreach (KeyValueChange change in history.CopyChanges(RevisionOffset, _from, _to, range, includePrevious))
        {
            changes[at++] = new SharedChange(change, changes);
        }

        if (Readers > 1)
        {
            Volatile.Write(ref CacheOf(includePrevious), new(changes));
        }

        return changes;
    }

    private ref WeakReference<SharedChange[]>? CacheOf(bool includePrevious) =>
        ref includePrevious ? ref _changesWithPrevious : ref _changes;

    private void Count(long offset, in PastKey change)
    {
        (ReadOnlyMemory<byte> key, long previousAt, int previousBytes) = change;
        _to = previousAt + previousBytes;
        _count++;
        _bytes += (int)(previousAt - offset) - ChangeRecord.HeaderBytes + KeyValuePage.ItemOverheadBytes;
        if (previousBytes > 0)
        {
            _previousCount++;
            _previousBytes +=
                key.Length + previousBytes - ChangeRecord.PreviousHeaderBytes + KeyValuePage.ItemOverheadBytes;
        }
    }
}
