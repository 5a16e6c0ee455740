namespace Replication.Backup;

/// <summary>What one node knows about the backup schedule.</summary>
/// <param name="Age">The time since the last good backup in its location was finished; null if none is known.</param>
/// <param name="AgeLimit">The age beyond which a backup is overdue: two intervals, and at least 5 minutes.</param>
public sealed record BackupScheduleStatus(TimeSpan? Age, TimeSpan AgeLimit)
{
    /// <summary>Gets the number of the last good backup; null if none is known.</summary>
    public int? LastBackup { get; init; }

    /// <summary>Gets whether this node is creating, verifying or pruning.</summary>
    public bool IsRunning { get; init; }

    /// <summary>Gets why this node's last attempt to back up, prune or read the location failed; otherwise null.
    /// </summary>
    public string? Error { get; init; }

    /// <summary>Gets whether another lineage owns the location, as after a restore. The schedule runs all the same.
    /// See <see cref="BackupOptions.TakeOver"/>.</summary>
    public bool IsSeparateLineage { get; init; }

    /// <summary>Gets whether this cluster is paired with a primary, which takes the backups. None is overdue here,
    /// and the age is known only if both share the location.</summary>
    public bool IsLeftToPrimary { get; init; }

    /// <summary>Gets how long this node has known of the last good backup.</summary>
    internal TimeSpan KnownFor { get; init; }

    /// <summary>Gets the last good backup that vanished from the location; otherwise 0.</summary>
    internal int LostBackup { get; init; }
}
