using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Groups.Prefetching;

/// <summary>Has the rows of a group's next entries fetched, whether those are committed or not. It works only while
/// writes miss the cache and the disk is slow. The group's executor owns it.</summary>
internal sealed class GroupPrefetcher(PrefetchPool pool, IRowSource source)
{
    /// <summary>After this many entries without a disk read, the data counts as cached.</summary>
    public const int QuietEntries = 64;

    // In a replay the executor reads the entries from disk.
    private const int MaxTurnBytes = 1 << 20;
    private const int EntryBytes = 1 << 10;

    private readonly Queue<(LogIndex Index, long Bytes, PrefetchedEntry Entry)> _window = new();
    private long _windowBytes;
    private long _diskReads;
    private long _refillAt = long.MaxValue;
    private LogIndex _through;
    private LogIndex _quietAt;
    private Term _term;

    /// <summary>Tells whether a batch should end with an entry, so that the window can move on. Thread-safe.</summary>
    public bool NeedsRefillAfter(LogIndex index) => index.Value == Volatile.Read(ref _refillAt);

    /// <summary>Moves the window to the entries after the last applied one.</summary>
    public void Advance(GroupLog log, LogIndex applied, Term term, IInbox home)
    {
        if (source.DiskReads is var reads && reads != _diskReads)
        {
            (_diskReads, _quietAt) = (reads, LogIndex.Max(applied, _through) + QuietEntries);
        }

        if (applied >= _quietAt || applied < log.Base.Index || !source.IsDiskSlow)
        {
            Clear();
            return;
        }

        // A new leader may have replaced entries.
        if (term != _term || log.LastIndex < _through)
        {
            Clear();
        }

        Release(applied);
        (_term, _through) = (term, LogIndex.Max(_through, applied));
        long bytes = 0;
        while (_through < log.LastIndex && bytes < MaxTurnBytes && _windowBytes <= pool.WindowBytes && !pool.IsFull)
        {
            _through = _through.Next();
            bytes += EntryBytes + log.PayloadBytes(_through);
            Add(CommandAt(log, _through), home);
        }

        Volatile.Write(ref _refillAt, _through.Value);
    }

    /// <summary>Gives up the rows that have not been fetched yet.</summary>
    public void Clear()
    {
        if (_refillAt != long.MaxValue)
        {
            Release(_through);
            _through = LogIndex.Zero;
            Volatile.Write(ref _refillAt, long.MaxValue);
        }
    }

    public void TrimExcess() => _window.TrimExcess();

    private static ReadOnlyMemory<byte> CommandAt(GroupLog log, LogIndex index)
    {
        try
        {
            LogEntry entry = log.Get(index);
            return entry.Kind == EntryKind.Command ? entry.Payload : default;
        }
        catch (ReplicationException error) when (error is StorageFailedException or StorageCorruptedException)
        {
            // The entry may never be committed. Otherwise applying it reports the error.
            return default;
        }
    }

    private void Add(ReadOnlyMemory<byte> payload, IInbox home)
    {
        List<RowHint> rows = [];
        source.List(payload, rows);
        PrefetchedEntry entry = new(source, home);
        long bytes = EntryBytes + (rows.Count * source.BytesPerRow);
        pool.CountGroups(_window.Count == 0 ? 1 : 0);
        _window.Enqueue((_through, bytes, entry));
        _windowBytes += bytes;
        pool.Add(entry, rows, payload.Length);
    }

    private void Release(LogIndex through)
    {
        while (_window.Count > 0 && _window.Peek().Index <= through)
        {
            (_, long bytes, PrefetchedEntry entry) = _window.Dequeue();
            entry.IsObsolete = true;
            _windowBytes -= bytes;
            pool.CountGroups(_window.Count == 0 ? -1 : 0);
        }
    }
}
