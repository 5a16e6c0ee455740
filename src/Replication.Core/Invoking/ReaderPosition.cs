namespace Replication.Invoking;

/// <summary>Where a reader of a log starts, or continues after its source has failed.</summary>
/// <param name="Next">The position of the next record.</param>
/// <param name="Cursor">The last record passed, by which a source detects that it was lost. It is null for a reader
/// that has only a position.</param>
internal readonly record struct ReaderPosition(long Next, LogCursor? Cursor)
{
    public static ReaderPosition At(long from)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return new(from, null);
    }

    public static ReaderPosition After(LogCursor cursor) => new(LogCursor.PositionAfter(cursor), cursor);

    /// <summary>Moves past some records.</summary>
    public ReaderPosition Advance(int records, LogCursor? cursor) => new(Next + records, cursor);

    /// <summary>Reads from here to the end that a level finds. Without a level it subscribes.</summary>
    public IAsyncEnumerable<LogRecord> OpenAsync(
        IReplicatedLog log, ReadConsistency? consistency, CancellationToken token) => (Cursor, consistency) switch
        {
            ({ } cursor, { } level) => log.ReadAfterAsync(cursor, level, token),
            ({ } cursor, null) => log.SubscribeAfterAsync(cursor, token),
            (null, { } level) => log.ReadAsync(Next, level, token),
            (null, null) => log.SubscribeAsync(Next, token),
        };
}
