using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of producers, 3750 to 3759.</summary>
internal static partial class ProducerEvents
{
    [LoggerMessage(3750, LogLevel.Error, "A producer of log '{GroupName}' gave up on {Count} enqueued records.")]
    public static partial void RecordsFailed(this ILogger logger, Exception error, string groupName, long count);

    [LoggerMessage(3751, LogLevel.Error,
        "A producer of log '{GroupName}' has records to send, and made no progress for {Seconds} s. The shutdown "
        + "continues, so they may be lost.")]
    public static partial void ProducerStalled(this ILogger logger, string groupName, double seconds);

    [LoggerMessage(3752, LogLevel.Error, "The OnRecordFailed callback of a producer of log '{GroupName}' threw.")]
    public static partial void FailureCallbackFailed(this ILogger logger, Exception error, string groupName);
}
