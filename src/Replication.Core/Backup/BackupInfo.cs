namespace Replication.Backup;

/// <summary>A complete backup.</summary>
/// <param name="Number">Its number within its location, from 1.</param>
/// <param name="CreatedAt">When it was finished.</param>
/// <param name="Groups">Its groups, ordered by name.</param>
public sealed record BackupInfo(int Number, DateTimeOffset CreatedAt, IReadOnlyList<GroupBackupInfo> Groups)
{
    /// <summary>Gets why the backup may not be current or complete, or why the next may have to be a full one.
    /// </summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>Gets the number of the backup that this one builds on; null for a full backup.</summary>
    public int? Parent { get; init; }

    /// <summary>Gets the id of its master key; null if it is not encrypted. A restore also needs the keys of the
    /// backups that it builds on.</summary>
    public string? KeyId { get; init; }

    /// <summary>Gets whether it was taken with compression.</summary>
    public bool IsCompressed { get; init; }

    /// <summary>Gets whether it, or a backup that it builds on, left out the history of a store.</summary>
    public bool OmitsHistory { get; init; }

    /// <summary>Gets its lineage: 0 for the location's first cluster and its successors by failover or recovery, and
    /// for a restored cluster the number of its first backup.</summary>
    public int Lineage { get; init; }

    /// <summary>Gets the groups that could not be copied. If there are any, the backup is partial.</summary>
    public IReadOnlyList<string> MissingGroups { get; init; } = [];

    /// <summary>Gets why it is partial, for the call that created it.</summary>
    internal BackupException? Failure { get; init; }

    /// <summary>Gets what the call that returned this object verified.</summary>
    public BackupVerification Verification { get; init; }
}

/// <summary>How thoroughly a backup was checked.</summary>
public enum BackupVerification
{
    /// <summary>Its data files were not read.</summary>
    None = 0,

    /// <summary>Every file matches its checksum. That rules out damage, but not a deliberate change.</summary>
    Checksums = 1,

    /// <summary>In addition, the key authenticated the manifest and decrypted every file.</summary>
    Authenticated = 2,
}

/// <summary>A group in a backup.</summary>
/// <param name="Name">The group's name.</param>
/// <param name="Kind">The group's kind.</param>
/// <param name="Position">The state that it holds. Without revisions, only the timestamp is set.</param>
/// <param name="IsIncremental">Whether it holds only the changes since the previous backup.</param>
/// <param name="IsHistoryHeld">Whether the store agreed to hold its history for the next incremental backup.</param>
/// <param name="Bytes">The size of its files.</param>
public sealed record GroupBackupInfo(
    string Name, GroupKind Kind, StorePosition Position, bool IsIncremental, bool IsHistoryHeld, long Bytes)
{
    /// <summary>Gets the earliest time to which this backup restores a store with all its partitions. It is null for
    /// groups without revisions, and for backups of release 0.2.</summary>
    public HybridTimestamp? EarliestTimestamp { get; init; }

    /// <summary>Gets whether the full copy of the store, or of one of its partitions, left out the history.</summary>
    public bool OmitsHistory { get; init; }

    /// <summary>Gets the number of replicas of a placed store or log; null for other groups.</summary>
    public int? Replicas { get; init; }

    /// <summary>Gets the partitions, in order; empty if it is not partitioned. The position of the whole has no
    /// revision, and the earliest of their timestamps.</summary>
    public IReadOnlyList<GroupBackupInfo> Partitions { get; init; } = [];
}

/// <summary>A group in a restored data directory.</summary>
/// <param name="Name">The group's name.</param>
/// <param name="Kind">The group's kind.</param>
/// <param name="Position">The revision, with the new history id. Without revisions, only the timestamp is set.</param>
public sealed record RestoredGroup(string Name, GroupKind Kind, StorePosition Position)
{
    /// <summary>Gets the number of the backup that the restore chose.</summary>
    public int Backup { get; init; }

    /// <summary>Gets whether the restored catalog lists the group. Otherwise, new members must define it.</summary>
    public bool IsInCatalog { get; init; }

    /// <summary>Gets what the operator should know before using the data. Groups can share a warning.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>Gets the number of replicas that a placed store or log grows to; null for other groups.</summary>
    public int? Replicas { get; init; }

    /// <summary>Gets the partitions, in order; empty if it is not partitioned. The position of the whole has no
    /// revision, and the latest of their timestamps.</summary>
    public IReadOnlyList<RestoredGroup> Partitions { get; init; } = [];

    internal bool IsEtcd { get; init; }
}
