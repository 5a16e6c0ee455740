namespace Replication.Backup;

/// <summary>A backup could not be created, verified or restored. Existing backups and data are unchanged.</summary>
public sealed class BackupException(BackupError error, string message, Exception? innerException = null)
    : ReplicationException(message, innerException)
{
    /// <summary>Gets why it failed.</summary>
    public BackupError Error => error;

    /// <summary>Gets the name of the damaged or missing file; null for other errors.</summary>
    public string? File { get; internal init; }

    /// <summary>Gets whether a backup lacks the wanted group, revision or time, which another may have.</summary>
    internal bool IsOutOfRange { get; init; }

    /// <summary>Gets whether the storage works, but does not return one file, such as an archived one.</summary>
    internal bool IsRefusal { get; init; }

    internal bool IsOutage => Error == BackupError.Unavailable && !IsRefusal;
}

/// <summary>Why a backup operation failed.</summary>
public enum BackupError
{
    /// <summary>The cluster or the storage could not be reached, failed, or denied access.</summary>
    Unavailable = 0,

    /// <summary>The requested backup, group, revision, time or epoch does not fit, or the format is too new.</summary>
    Invalid = 1,

    /// <summary>A file is damaged or missing.</summary>
    Damaged = 2,

    /// <summary>An incremental backup is impossible: a store does not have the changes since the previous backup, or
    /// the encryption of that backup does not fit. Take a full backup.</summary>
    FullBackupRequired = 3,

    /// <summary>The node encrypts its data, but the backup would not be encrypted. Set
    /// <see cref="BackupOptions.KeyWrapper"/> or <see cref="BackupOptions.AllowPlainText"/>. Or a restore or
    /// verification with keys found a plain backup after an encrypted one. Select a backup by its number.</summary>
    EncryptionRequired = 4,
}
