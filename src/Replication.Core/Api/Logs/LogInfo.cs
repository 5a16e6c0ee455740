namespace Replication;

/// <summary>The state of a log at one moment.</summary>
public sealed record LogInfo
{
    /// <summary>Gets the first position kept. It is <see cref="LastPosition"/> + 1 if the log is empty.</summary>
    public long FirstPosition { get; init; }

    /// <summary>Gets the last position appended, even if it was trimmed; 0 before the first append.</summary>
    public long LastPosition { get; init; }

    /// <summary>Gets the number of records kept.</summary>
    public long Count => LastPosition - FirstPosition + 1;

    /// <summary>Gets the size of the records kept, in bytes: their values and headers, before compression.
    /// </summary>
    public long SizeBytes { get; init; }

    /// <summary>Gets the id of the current history; 0 if the log has none.</summary>
    public long HistoryId { get; init; }

    /// <summary>Gets the last position that every standby is known to have, as of its last contact with the node that
    /// responded; 0 if unknown. Null if neither a standby cluster nor a link copies the log.</summary>
    public long? StandbyPosition { get; init; }

    /// <summary>Gets the retention policy.</summary>
    public LogRetention Retention { get; init; }

    /// <summary>Gets the named consumers, ordered by name.</summary>
    public IReadOnlyList<LogConsumerInfo> Consumers { get; init; } = [];
}
