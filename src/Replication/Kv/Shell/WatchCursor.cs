using Replication.Kv.History;

namespace Replication.Kv.Shell;

/// <summary>A watch that reads no further than a given head, so that its owner can bring several watches to exactly
/// one revision and report that as progress. One caller at a time.</summary>
/// <param name="watches">Counts and wakes it.</param>
/// <param name="feed">The history.</param>
/// <param name="recent">Batches that watches share.</param>
/// <param name="query">What to watch. The first revision is required, and may be in the future.</param>
/// <param name="wake">Called on any thread when a wait ends by itself, and sometimes without a reason.</param>
internal sealed class WatchCursor(
    StoreWatches watches, ChangeFeed feed, RecentChanges recent, ChangeQuery query, Action wake) : IDisposable
{
    private readonly int _bytes = watches.Slots.Take(query.Range, WatchSlots.CursorBytes);
    private readonly WatchedKeys _keys = new(query.Range);
    private HistoryMark? _position;
    private HistoryMark _start;
    private IdleWatchers.Waiter? _waiter;

    /// <summary>Gets how much history the last read has passed.</summary>
    public long LastReadBytes => _position!.Value.Offset - _start.Offset;

    /// <summary>Ends a wait, and tells how many bytes of history lie between the position and a head.</summary>
    /// <exception cref="KeyValueStoreException">They have been compacted.</exception>
    public long Seek(StoreHead head)
    {
        EndWait();
        long before = query.FromRevision - 1;
        _position = _start = _position is { } known && known.Revision >= before
            ? known
            : feed.Find(Math.Min(before, head.Revision), head);

        // A wait may have moved the position past the head, but never past a change of the keys.
        return Math.Max(0, head.EndOffset - _start.Offset);
    }

    /// <summary>Reads the next whole revisions, and tells through which one every change has been returned.</summary>
    /// <exception cref="KeyValueStoreException">They have been compacted.</exception>
    public (IReadOnlyList<KeyValueChange> Changes, long Revision) Read(StoreHead head)
    {
        int bytes = (int)Math.Min(Seek(head), query.MaxBytes);
        (ChangeBatch batch, HistoryMark position) = feed.Read(_start, query with { MaxBytes = bytes }, recent);
        _position = position;
        return (batch.Changes, position.Offset >= head.EndOffset ? head.Revision : position.Revision);
    }

    /// <summary>Goes back to before the last read, which must be the last call.</summary>
    public void UndoRead() => _position = _start;

    /// <summary>Waits for a change after the last read. The next read ends the wait.</summary>
    public void BeginWait()
    {
        _waiter = watches.Idle.BeginWait(_keys, _position!.Value);
        _waiter.Task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(wake);
    }

    public void Dispose()
    {
        watches.Slots.Release(_bytes);
        if (_waiter is not null)
        {
            watches.Idle.Abandon(_waiter);
        }
    }

    private void EndWait()
    {
        if (_waiter is { } waiter)
        {
            _waiter = null;
            _position = watches.Idle.EndWait(waiter);
        }
    }
}
