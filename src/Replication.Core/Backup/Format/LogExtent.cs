namespace Replication.Backup.Format;

/// <summary>The records that a log had when it was copied. The property names are part of the format.</summary>
/// <param name="HistoryId">The last history that the log had reached.</param>
/// <param name="First">The first position that was not trimmed.</param>
/// <param name="Last">The last position.</param>
/// <param name="LastTimestamp">The time of the last record; 0 if there was none.</param>
internal sealed record LogExtent(long HistoryId, long First, long Last, long LastTimestamp)
{
    /// <summary>Gets the last position that the copy leaves to the previous backup; 0 in a full copy.</summary>
    public long After { get; init; }
}
