namespace Replication.Backup;

/// <summary>A backup in a location, whether it can be restored or not.</summary>
/// <param name="Number">Its number within its location.</param>
/// <param name="State">The state of the backup and those that it builds on.</param>
/// <param name="Info">Its contents; null if its manifest is missing or unreadable.</param>
public sealed record ListedBackup(int Number, BackupState State, BackupInfo? Info)
{
    /// <summary>Gets the highest epoch of its stores and logs; 0 if none has one.</summary>
    public int Epoch { get; init; }

    /// <summary>Gets whether a backup with a lower number has a later epoch, a later state or more keys.</summary>
    public bool IsSuperseded { get; init; }

    /// <summary>Gets whether its lineage owns the location.</summary>
    public bool IsOwner { get; init; }

    /// <summary>Gets the master keys that a restore needs, including those of the backups that it builds on.</summary>
    public IReadOnlyList<string> KeyIds { get; init; } = [];

    /// <summary>Gets why it is damaged or unreadable; otherwise null.</summary>
    public string? Problem { get; init; }
}

/// <summary>The state of a backup. <see cref="Complete"/> and <see cref="Verified"/> ones are good.</summary>
public enum BackupState
{
    /// <summary>It has no manifest: it is being written, or its creation or deletion was interrupted.</summary>
    Incomplete = 0,

    /// <summary>It was taken on request, and all its files exist.</summary>
    Complete = 1,

    /// <summary>A schedule took it and read it back, and all its files exist.</summary>
    Verified = 2,

    /// <summary>A schedule took it, but has not confirmed that it is intact.</summary>
    Unverified = 3,

    /// <summary>A file that it needs is missing or damaged.</summary>
    Damaged = 4,

    /// <summary>Its manifest is damaged or has the format of a later release, or the storage refuses a file of its
    /// chain, such as an archived one.</summary>
    Unreadable = 5,

    /// <summary>It is intact, but lacks <see cref="BackupInfo.MissingGroups"/>.</summary>
    Partial = 6,
}
