using Replication.Backup.Creating;
using Replication.Hosting;

namespace Replication.Backup;

/// <summary>What to back up.</summary>
public sealed class BackupOptions
{
    /// <summary>Gets or sets the group names. Empty, the default, means all groups of the contacted node and
    /// of the catalog. A partitioned store or log is one name.</summary>
    public IReadOnlyList<string> Groups { get; set; } = [];

    /// <summary>Gets or sets whether to copy only the changes of stores and logs that are in the location's newest
    /// backup. Everything else is copied in full. The default is false.</summary>
    public bool Incremental { get; set; }

    /// <summary>Gets or sets how long stores hold their history for the next incremental backup, from zero to 30
    /// days. The default is 8 days.</summary>
    public TimeSpan HoldDuration { get; set; } = TimeSpan.FromDays(8);

    /// <summary>Gets or sets whether stores that are copied in full leave out their retained history. They then cannot
    /// be restored to a point before their last change, and only release 0.5 or later reads the backup. The default is
    /// false.</summary>
    public bool OmitHistory { get; set; }

    /// <summary>Gets the cluster whose schedule takes the backup.</summary>
    internal Guid? ScheduledBy { get; init; }

    /// <summary>Gets or sets whether to compress the data files. The default is false.</summary>
    public bool Compress { get; set; }

    /// <summary>Gets or sets the master keys that encrypt the backup; null, the default, for no encryption. They may
    /// differ from the nodes' keys.</summary>
    public IKeyWrapper? KeyWrapper { get; set; }

    /// <summary>Gets or sets whether an encrypted node may be backed up without <see cref="KeyWrapper"/>. The default
    /// is false.</summary>
    public bool AllowPlainText { get; set; }

    /// <summary>Gets or sets whether this backup makes its cluster the owner of the location, whose backups a default
    /// restore uses. It is then a full backup. The default is false.</summary>
    public bool TakeOver { get; set; }

    /// <summary>Gets or sets whether nothing is kept unless every group is copied.</summary>
    internal bool MustBeWhole { get; set; }

    internal ScheduledAttempt? Attempt { get; init; }
}
