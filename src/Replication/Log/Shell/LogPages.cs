using Replication.Hosting;
using Replication.Log.Machine;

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

    /// <summary>Tells whether the published state has a cursor's record. It may merely be behind.</summary>
    public bool Includes(LogCursor cursor)
    {
        using IKeyValueSnapshot snapshot = _engine.CaptureSnapshot();
        return new CursorCheck(snapshot).Includes(cursor);
    }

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
        CursorCheck state = new(snapshot);
        if (!state.Includes(cursor))
        {
            return state.Awaits(cursor) ? cursor : throw Replaced(cursor.Position);
        }

        // A page stays within one history, so that its cursor gives a remote reader the history of each record.
        (long history, long historyEnd) = state.HistoryOf(from);
        Fill(snapshot, state.Bounds, from, Math.Min(end, historyEnd), history, page);
        long passed = Math.Min(from, state.Bounds.Next) - 1;
        return page is [.., var last] ? last.Cursor
            : passed > cursor.Position ? state.CursorAt(passed)
            : cursor with { HistoryId = state.HistoryOf(cursor.Position).Id };
    }

    public KeyValueStoreException Replaced(long position) => new(
        StoreError.SessionLost,
        $"Record {position} of log '{_name}' is not in the log's current history: it was lost in a failover, restore "
        + "or recovery, or the log was created again. Its position is reused. Read again from an earlier cursor or "
        + "from the start.");

    private void Fill(
        IKeyValueSnapshot snapshot, LogBounds bounds, long from, long end, long history, List<LogRecord> page)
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
        foreach ((LogRecord record, int size) in RecordScan.Read(snapshot, from, end))
        {
            if (record.Position != from + page.Count)
            {
                break;
            }

            page.Add(record with { HistoryId = history });
            bytes += size;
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
