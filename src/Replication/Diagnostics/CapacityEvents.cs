using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about the number of groups on a node.</summary>
internal static partial class CapacityEvents
{
    [LoggerMessage(3650, LogLevel.Warning,
        "This node has {Groups} groups, but its memory limit has room for {MaxGroups}. It may run out of memory under "
        + "load. Raise MemoryLimitBytes (--memory-limit-bytes) to at least {NeededMebibytes} MiB.")]
    public static partial void TooManyGroups(this ILogger logger, int groups, long maxGroups, long neededMebibytes);
}
