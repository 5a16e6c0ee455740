using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about epochs, 8100 to 8199.</summary>
internal static partial class EpochEvents
{
    [LoggerMessage(8101, LogLevel.Warning,
        "The last epoch of the deleted store '{GroupName}' is not known for certain, so a new store of that name may "
        + "issue lower fencing tokens. If it is used for locks, run 'replication store create' with --epoch.")]
    public static partial void DeletedEpochUnknown(this ILogger logger, string groupName);
}
