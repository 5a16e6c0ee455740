using Replication.Errors;
using Replication.Kv;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Shell;

/// <summary>Reads a log in pages, each from one state. A cursor makes sure that pages of different states fit
/// together.</summary>
internal sealed class LogPages
{
    /// <summary>The most records of a page.</summary>
    public const int RecordsMax = 256;

    /// <summary>From how many bytes of records on a page ends.</summary>
    public const int BytesMax = 1 << 20;

    private readonly string _name;
    private readonly IKeyValueEngine _engine;

    public LogPages(string name, IKeyValueEngine engine)
    {
        _name = name;
        _engine = engine;
    }

    /// <summary>Gets whether a cursor may come from a deleted log of the same name.</summary>
    public bool MayHavePredecessor { get; init; }

    /// <summary>Gets the position after the last record of what is published.</summary>
    public long End()
    {
        using IKeyValueSnapshot snapshot = _engine.CaptureSnapshot();
        return LogKeys.ReadBounds(snapshot).Next;
    }

    /// <summary>Reads the page that begins at a position.</summary>
    /// <param name="from">The first position; at least 1.</param>
    /// <param name="end">Where to end at the latest, excluded.</param>
    /// <param name="page">Receives the records in place of what it held; none if the log ends before
    /// <paramref name="from"/>.</param>
    /// <param name="cursor">What the previous page returned; default for the first page.</param>
    /// <exception cref="KeyValueStoreException">The cursor's record was replaced.</exception>
    /// <exception cref="LogTrimmedException">The first position was given up.</exception>
    public LogCursor Read(long from, long end, List<LogRecord> page, LogCursor cursor)
    {
        page.Clear();
        using IKeyValueSnapshot snapshot = _engine.CaptureSnapshot();
        LogBounds bounds = LogKeys.ReadBounds(snapshot);
        var head = (LogHead?)(snapshot as EngineSnapshot)?.Metadata;
        if (!cursor.IsIn(head))
        {
            throw Replaced(cursor.Position);
        }

        if (MayHavePredecessor && IsForeign(snapshot, bounds, cursor))
        {
            throw new KeyValueStoreException(
                StoreError.SessionLost,
                $"Record {cursor.Position} of log '{_name}' is not the one that was read: the log was deleted and "
                + "created again, or recovered. Read it again from the start.");
        }

        Fill(snapshot, bounds, from, end, page);
        return cursor.MoveTo(Math.Min(from + page.Count, bounds.Next) - 1, page.LastOrDefault().Timestamp, head);
    }

    public KeyValueStoreException Replaced(long position) => new(
        StoreError.SessionLost,
        $"Record {position} of log '{_name}' was lost in a failover or recovery, and its position is reused. Read "
        + "again from the first lost position, which a failback's divergence report names.");

    // Timestamps rise along a log, so the last record also exposes a cursor that lies beyond the end.
    private static bool IsForeign(IKeyValueSnapshot snapshot, LogBounds bounds, LogCursor cursor)
    {
        long position = Math.Min(cursor.Position, bounds.Next - 1);
        if (cursor.Timestamp == default || position < bounds.First
            || !snapshot.TryGet(LogKeys.OfRecord(position), out KeyValueRecord record))
        {
            return false;
        }

        return position == cursor.Position
            ? LogKeys.TimestampOf(record) != cursor.Timestamp
            : LogKeys.TimestampOf(record) > cursor.Timestamp;
    }

    private void Fill(IKeyValueSnapshot snapshot, LogBounds bounds, long from, long end, List<LogRecord> page)
    {
        if (from < bounds.First)
        {
            throw new LogTrimmedException(_name, from, bounds.First);
        }

        end = Math.Min(end, bounds.Next);
        if (from >= end)
        {
            return;
        }

        end = Math.Min(end, from + RecordsMax);
        long bytes = 0;
        foreach (KeyValueRecord record in snapshot.Scan(LogKeys.OfRecord(from), LogKeys.OfRecord(end)))
        {
            long position = LogKeys.PositionOf(record.Key.Span);
            if (position != from + page.Count)
            {
                break;
            }

            page.Add(new() { Position = position, Timestamp = LogKeys.TimestampOf(record), Value = record.Value });
            bytes += record.Value.Length;
            if (bytes >= BytesMax)
            {
                return;
            }
        }

        if (from + page.Count != end)
        {
            throw new ReplicationException(
                $"Log '{_name}' goes from {bounds.First} to {bounds.Next - 1}, but has no record {from + page.Count}.");
        }
    }
}
