using Replication.Hosting;
using Replication.Log.Links;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Machine;

/// <summary>Finds and checks cursors in one state of a log.</summary>
/// <remarks>The history id also identifies a trimmed record. The timestamp also identifies a record of a log without
/// a history id, and one that a lost majority committed in place of an entry that the recovered node kept.</remarks>
internal readonly struct CursorCheck(IKeyValueSnapshot snapshot, LogHead? applied = null)
{
    public LogBounds Bounds { get; } = applied?.Bounds ?? LogKeys.ReadBounds(snapshot);

    public LogHead? Head => applied ?? (LogHead?)(snapshot as EngineSnapshot)?.Metadata;

    public bool Includes(LogCursor cursor) => cursor.Position == 0
        || (cursor.Position < Bounds.Next && CheckHistory(cursor) == StoreError.None
            && (cursor.Timestamp == default || (TimestampAt(cursor.Position) ?? cursor.Timestamp) == cursor.Timestamp));

    /// <summary>Tells whether this is a standby that may still receive the cursor's record.</summary>
    public bool Awaits(LogCursor cursor) => Head is { IsPrimary: false } head && cursor.Position >= Bounds.Next
        && (!head.HasData || CheckHistory(cursor) == StoreError.FutureRevision);

    public LogCursor CursorAt(long position) => new(HistoryOf(position).Id, position, TimestampAt(position) ?? default);

    /// <inheritdoc cref="LogHead.HistoryOf"/>
    public (long Id, long End) HistoryOf(long position) => Head?.HistoryOf(position) ?? (0, long.MaxValue);

    /// <summary>Finds the cursor before a start.</summary>
    public LogReply Seek(LogStart start)
    {
        long position = start.UnixMilliseconds is long time
            ? FirstSince(time)
            : start.Position ?? (start.IsEnd ? Bounds.Next : Bounds.First);
        return position < Bounds.First ? new(LogStatus.Trimmed, Bounds.First)
            : position > Bounds.Next ? new(LogStatus.BeyondEnd, Bounds.Next)
            : new(LogStatus.Done) { Cursor = CursorAt(position - 1) };
    }

    /// <summary>Finds the first kept record from a time on, or the end. Log time never falls along a log.</summary>
    public long FirstSince(long unixMilliseconds)
    {
        CursorCheck state = this;
        return LogKeys.Search(
            Bounds.First, Bounds.Next, position => state.TimestampAt(position)?.UnixMilliseconds >= unixMilliseconds);
    }

    // A cursor without a history id predates the head, and so belongs to the first history.
    private StoreError CheckHistory(LogCursor cursor) => Head is not { } head
        ? (cursor.HistoryId == 0 ? StoreError.None : StoreError.SessionLost)
        : head.Check(new(
            0, cursor.HistoryId == 0 ? head.Epochs[0].HistoryId : cursor.HistoryId, cursor.Position, cursor.Timestamp));

    public HybridTimestamp? TimestampAt(long position)
    {
        Span<byte> key = stackalloc byte[LogKeys.RecordKeyBytes];
        LogKeys.WriteRecord(key, position);

        // The built-in engine knows the timestamp without reading the value.
        return snapshot is EngineSnapshot state
            ? (state.Find(KeySpace.User, key) is { } version ? LogKeys.TimestampOf(version) : null)
            : (snapshot.TryGet(key, out KeyValueRecord record) ? LogKeys.TimestampOf(record) : null);
    }
}
