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
    private readonly WatchedKeys _keys = new(query.Range);
    private HistoryMark? _position;
    private IdleWatchers.Waiter? _waiter;

    /// <summary>Reads the next whole revisions, and tells through which one every change has been returned.</summary>
    /// <exception cref="KeyValueStoreException">They have been compacted.</exception>
    public (IReadOnlyList<KeyValueChange> Changes, long Revision) Read(StoreHead head)
    {
        EndWait();
        long before = query.FromRevision - 1;
        HistoryMark position = _position is { } known && known.Revision >= before
            ? known
            : feed.Find(Math.Min(before, head.Revision), head);

        // A wait may have moved the position past the head, but never past a change of the keys.
        int bytes = (int)Math.Clamp(head.EndOffset - position.Offset, 0, query.MaxBytes);
        (ChangeBatch batch, position) = feed.Read(position, query with { MaxBytes = bytes }, recent);
        _position = position;
        return (batch.Changes, position.Offset >= head.EndOffset ? head.Revision : position.Revision);
    }

    /// <summary>Waits for a change after the last read. The next read ends the wait.</summary>
    public void BeginWait()
    {
        _waiter = watches.Idle.BeginWait(_keys, _position!.Value);
        _waiter.Task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(wake);
    }

    public void Dispose()
    {
        watches.Release();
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
