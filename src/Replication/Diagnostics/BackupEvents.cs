using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of backups, 8600 to 8699.</summary>
internal static partial class BackupEvents
{
    [LoggerMessage(8600, LogLevel.Warning, "Backup {Number} was created with a warning. {Warning}")]
    public static partial void BackupWarning(this ILogger logger, int number, string warning);
}
