using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of the backup schedule, 3860 to 3889.</summary>
internal static partial class BackupScheduleEvents
{
    [LoggerMessage(3860, LogLevel.Information, "Backups are scheduled every {Interval} to '{Location}'; keep {Keep}.")]
    public static partial void ScheduleStarted(this ILogger logger, TimeSpan interval, object location, string keep);

    [LoggerMessage(3861, LogLevel.Information, "Created and verified {Kind} backup {Number} of {Bytes} bytes.")]
    public static partial void ScheduledBackupTaken(this ILogger logger, string kind, int number, long bytes);

    [LoggerMessage(3862, LogLevel.Information, "Taking a full backup instead of an incremental one. {Reason}")]
    public static partial void IncrementImpossible(this ILogger logger, string reason);

    [LoggerMessage(3863, LogLevel.Information, "Pruned backups {Numbers}.")]
    public static partial void BackupsPruned(this ILogger logger, int[] numbers);

    [LoggerMessage(3864, LogLevel.Warning, "The backup schedule failed, and retries in {Delay}. {Reason}")]
    public static partial void ScheduleFailed(this ILogger logger, TimeSpan delay, string reason);

    [LoggerMessage(3865, LogLevel.Error, "A backup was damaged after its verification. {Problem}")]
    public static partial void DamagedBackupFound(this ILogger logger, string problem);

    [LoggerMessage(3866, LogLevel.Warning, "Backup {Number} has vanished from '{Location}'. Check that it is mounted.")]
    public static partial void BackupsLost(this ILogger logger, int number, object location);

    [LoggerMessage(3867, LogLevel.Warning, "Pruning failed after a failed backup. {Reason}")]
    public static partial void PruningFailed(this ILogger logger, string reason);

    [LoggerMessage(3868, LogLevel.Information,
        "The bucket of '{Location}' has versioning, so it keeps the pruned backups. Only a lifecycle rule that expires "
        + "noncurrent versions frees their space.")]
    public static partial void PrunedBackupsKept(this ILogger logger, object location);
}
