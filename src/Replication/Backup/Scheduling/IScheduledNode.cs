using Replication.Backup.Creating;
using Replication.Encryption;

namespace Replication.Backup.Scheduling;

/// <summary>What a <see cref="BackupScheduler"/> needs from its node.</summary>
internal interface IScheduledNode
{
    IBackupSource Source { get; }

    IKeyWrapper? Keys { get; }

    /// <summary>Gets whether this is the one node of its cluster that runs the schedule.</summary>
    bool IsLeader { get; }

    /// <summary>Gets the node's own view, which may be out of date.</summary>
    ClusterHistory History { get; }

    /// <summary>Waits until <see cref="History"/> includes everything that was committed before the call.</summary>
    Task CatchUpAsync(CancellationToken cancellationToken);
}
