using Replication.Hosting;

namespace Replication.Backup;

/// <summary>What to restore. The defaults restore all of the newest backup.</summary>
public sealed class RestoreOptions
{
    /// <summary>Gets or sets the number of the backup; null for the newest that has the wanted groups and point,
    /// and that no older backup supersedes.</summary>
    public int? Backup { get; set; }

    /// <summary>Gets or sets the group names; empty for all.</summary>
    public IReadOnlyList<string> Groups { get; set; } = [];

    /// <summary>Gets or sets the last revision to restore. Exactly one of the groups must be a store.</summary>
    public long? Revision { get; set; }

    /// <summary>Gets or sets the log time of the last change to restore, instead of a revision. State machines
    /// get their last copy that has no later change.</summary>
    public HybridTimestamp? Timestamp { get; set; }

    /// <summary>Gets or sets whether to restore a store although the backups lack records of the log that its outbox
    /// feeds, so that restored writes may have no events. The default is false.</summary>
    public bool AllowMissingEvents { get; set; }

    /// <summary>Gets or sets the lowest epoch that stores start in: above the backup's, and at most 60,000. They also
    /// start above every epoch that the location knows. Set it if a later one may have issued fencing tokens.</summary>
    public int? Epoch { get; set; }

    /// <summary>Gets or sets the node's custom engine; null for the built-in one.</summary>
    public IKeyValueEngineFactory? Engines { get; set; }

    /// <summary>Gets or sets the node's custom record log; null for the built-in one or FASTER.</summary>
    public IRecordLogFactory? Records { get; set; }

    /// <summary>Gets or sets the master keys that open encrypted backups. The current one also encrypts the restored
    /// directory, even if the backup is not encrypted. Null, the default, means no encryption.</summary>
    public IKeyWrapper? KeyWrapper { get; set; }

    /// <summary>Gets or sets whether <see cref="KeyWrapper"/> only opens the backup, and the directory is plain text.
    /// A custom engine or record log needs this. The default is false.</summary>
    public bool PlainDirectory { get; set; }

    /// <summary>Gets or sets all members of the new cluster, each of which restores its share. Empty, the default,
    /// means only the restored node. Several members need a <see cref="PlanId"/>.</summary>
    public IReadOnlyList<ClusterMember> Members { get; set; } = [];

    /// <summary>Gets or sets the id that <see cref="BackupArchive.PlanRestoreAsync"/> returned for these options.
    /// </summary>
    public string? PlanId { get; set; }

    /// <summary>Gets or sets what tells whether a member may hold the store or log with a name; null allows all.
    /// </summary>
    public Func<string, ClusterMember, bool>? AllowsPlacement { get; set; }

    /// <summary>Gets or sets what receives the warnings that are known before anything is written.</summary>
    internal Action<IEnumerable<string>>? Warn { get; set; }

    /// <summary>Gets whether a store is only read afterwards, so that it keeps all history and starts no epoch.
    /// </summary>
    internal bool KeepsHistory { get; init; }

    internal RestoreOptions WithBackup(int number)
    {
        var copy = (RestoreOptions)MemberwiseClone();
        copy.Backup = number;
        return copy;
    }

    internal RestoreOptions WithGroups(IReadOnlyList<string> groups)
    {
        var copy = (RestoreOptions)MemberwiseClone();
        copy.Groups = groups;
        return copy;
    }
}
