using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about the conversion of an earlier release's data directory, 3700 to 3719.</summary>
internal static partial class ConversionEvents
{
    [LoggerMessage(3700, LogLevel.Information,
        "Converting {Groups} stores and logs to the current storage engine. The node serves once that is done.")]
    public static partial void ConversionStarted(this ILogger logger, int groups);

    [LoggerMessage(3701, LogLevel.Information,
        "Converting '{GroupName}' ({Number} of {Groups}): {Phase}, {Percent}%.")]
    public static partial void ConversionProgress(
        this ILogger logger, string groupName, int number, int groups, string phase, int percent);

    [LoggerMessage(3702, LogLevel.Information,
        "Converted the data directory in {Seconds:F1} s. Earlier releases can no longer open it.")]
    public static partial void ConversionFinished(this ILogger logger, double seconds);
}
