using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about epochs, 8100 to 8199.</summary>
internal static partial class EpochEvents
{
    [LoggerMessage(8100, LogLevel.Warning,
        "Store '{GroupName}' accepts no writes until it is in epoch {Epoch}, as its restore or recovery requires. That "
        + "needs the format of release 0.3: upgrade every member, and remove HoldUpgrade.")]
    public static partial void EpochNeedsUpgrade(this ILogger logger, string groupName, int epoch);

    [LoggerMessage(8101, LogLevel.Warning,
        "The last epoch of the deleted store '{GroupName}' is not known for certain, so a new store of that name may "
        + "issue lower fencing tokens. If it is used for locks, run 'replication store create' with --epoch.")]
    public static partial void DeletedEpochUnknown(this ILogger logger, string groupName);

    [LoggerMessage(8102, LogLevel.Warning,
        "Store '{GroupName}' is below epoch {Epoch}, so its fencing tokens may be lower than those from before the "
        + "restore. Its epoch rises with the format of release 0.3: upgrade every member, and remove HoldUpgrade.")]
    public static partial void EpochBelowFloor(this ILogger logger, string groupName, int epoch);
}
