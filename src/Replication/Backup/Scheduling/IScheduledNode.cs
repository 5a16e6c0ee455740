using Replication.Backup.Creating;
using Replication.Encryption;

namespace Replication.Backup.Scheduling;

/// <summary>What a <see cref="BackupScheduler"/> needs from its node.</summary>
internal interface IScheduledNode
{
    IBackupSource Source { get; }

    NodeKeys? Keys { get; }

    /// <summary>Gets whether this is the one node of its cluster that runs the schedule.</summary>
    bool IsLeader { get; }

    /// <inheritdoc cref="BackupScheduleStatus.IsLeftToPrimary"/>
    bool IsLeftToPrimary { get; }

    /// <summary>Gets the node's own view, which may be out of date.</summary>
    ClusterHistory History { get; }

    /// <summary>Reads the current histories of placed groups on the leader, and forgets them elsewhere.</summary>
    /// <returns>Whether any were read.</returns>
    Task<bool> SurveyAsync(bool isLeader, CancellationToken cancellationToken);

    /// <summary>Waits until <see cref="History"/> includes all that unplaced groups have committed so far.</summary>
    Task CatchUpAsync(CancellationToken cancellationToken);
}
