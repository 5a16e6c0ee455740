namespace Replication.Backup.Restoring;

/// <summary>The records that a restore keeps of a log. Those after the first gap move up, into the new history.
/// </summary>
/// <param name="first">The log's first position.</param>
internal sealed class LogCut(long first)
{
    private readonly List<(long From, long Before)> _kept = [(first, first)];

    public long First { get; } = first;

    /// <summary>Gets the last position that keeps its record.</summary>
    public long Through => _kept[0].Before - 1;

    /// <summary>Gets the position after the restored log's last record.</summary>
    public long Next { get; private set; } = first;

    public long Bytes { get; private set; }

    /// <summary>Gets the time of the last record; the default if there is none.</summary>
    public HybridTimestamp Timestamp { get; private set; }

    /// <summary>Gets the ranges of the original positions, in order. Only the first can be empty.</summary>
    public IReadOnlyList<(long From, long Before)> Kept => _kept;

    /// <summary>Keeps a batch that follows those kept so far.</summary>
    public void Keep(CopiedBatch batch)
    {
        if (_kept[^1].Before == batch.From)
        {
            _kept[^1] = (_kept[^1].From, batch.Before);
        }
        else
        {
            _kept.Add((batch.From, batch.Before));
        }

        Next += batch.Before - batch.From;
        Bytes += batch.Bytes;
        Timestamp = batch.Timestamp;
    }
}
