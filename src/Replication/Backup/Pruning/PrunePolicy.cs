using Replication.Backup.Format;

namespace Replication.Backup.Pruning;

/// <summary>The inputs of a <see cref="PrunePlan"/>, besides the backups.</summary>
internal sealed record PrunePolicy(BackupRetention Keep, DateTimeOffset Now)
{
    /// <summary>Gets which backups the rules count and may delete.</summary>
    public Func<Manifest, bool> IsOwn { get; init; } = _ => true;

    /// <summary>Gets whether the last copy of a group may go, once the last good backup lacks the group.</summary>
    public Func<GroupState, bool> MayDrop { get; init; } = _ => false;

    /// <summary>Gets how much one backup can add to the age of those before it. A longer gap is an outage or a clock
    /// jump, and must not expire everything at once. If it is null, the usual gap between the backups decides.
    /// </summary>
    public TimeSpan? MaxGap { get; init; }

    /// <summary>Gets whether the rules apply separately to each of the last good backup's
    /// <see cref="Manifest.OtherKeys"/>. A schedule has no need for it, because it checks its key.</summary>
    public bool SeparatesKeys { get; init; }

    /// <summary>Gets whether a backup without history may take the place of one that has it.</summary>
    public bool DropHistory { get; init; }

    /// <summary>Gets a lineage to which no rule applies.</summary>
    public int? DropLineage { get; init; }
}
