namespace Replication.Backup;

/// <summary>How to prune a location.</summary>
public sealed class PruneOptions
{
    /// <summary>Gets or sets whether to return the decisions without changing anything. The default is false.</summary>
    public bool DryRun { get; set; }

    /// <summary>Gets or sets whether the last copy of a group may be deleted if the last good backup lacks that group.
    /// The default is false.</summary>
    public bool DropMissingGroups { get; set; }

    /// <summary>Gets or sets whether backups may displace earlier ones that their keys could not open. The default is
    /// false: the rules apply to each such key separately, because one may have been used by mistake.</summary>
    public bool DropOtherKeys { get; set; }

    /// <summary>Gets or sets whether backups without history may displace those that have it. The default is false:
    /// the rules also apply to the latter alone, and the last of them stays.</summary>
    public bool DropHistory { get; set; }

    /// <summary>Gets or sets a lineage whose backups are deleted whatever the rules, such as that of a trial restore.
    /// It must be neither the owner nor the source of a default restore. The default is none.</summary>
    public int? DropLineage { get; set; }
}

/// <summary>What pruning does with a backup.</summary>
/// <param name="Backup">The backup.</param>
/// <param name="IsKept">Whether it stays.</param>
/// <param name="Reason">Why, as text for people.</param>
public sealed record PruneDecision(ListedBackup Backup, bool IsKept, string Reason);
