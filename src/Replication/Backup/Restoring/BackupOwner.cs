using Replication.Backup.Format;
using Replication.Backup.Scheduling;

namespace Replication.Backup.Restoring;

/// <summary>Why a backup is not known to be this cluster's own.</summary>
/// <param name="Description">Whose it is, as a sentence.</param>
/// <param name="IsRelated">Whether it has this cluster's history, from before a restore or from a linked cluster.
/// </param>
internal sealed record BackupOwner(string Description, bool IsRelated)
{
    /// <summary>Compares a backup with a cluster. A cluster id proves nothing, because it can be used again.</summary>
    /// <param name="backup">The backup.</param>
    /// <param name="cluster">The histories that a node of the cluster has.</param>
    /// <param name="directories">The data directories that this node has met, and its own.</param>
    /// <param name="incarnation">The cluster's incarnation.</param>
    /// <returns>Null if this cluster took the backup.</returns>
    public static BackupOwner? Find(
        Manifest backup, ClusterHistory cluster, IEnumerable<Guid> directories, int incarnation)
    {
        if (backup.Directories.Intersect(directories).Any())
        {
            return null;
        }

        string name = $"Backup {backup.Number} of {backup.TakenAt:u}";
        string other = backup.ScheduledBy is { } id && id != cluster.ClusterId ? $"cluster {id}" : "another cluster";
        return !cluster.IsRelated(backup)
                ? new($"{name} was taken by {other}, which has no history in common with this one.", IsRelated: false)
            : Array.Exists(backup.Groups, copy => copy.State.Incarnation > incarnation)
                ? new($"{name} was taken by {other}, which was restored later than this one, as in a trial.", false)
            : new(
                $"{name} has this cluster's history, but is not known to be from its nodes. It may be from before a "
                + "restore, or from a linked cluster.",
                IsRelated: true);
    }
}
