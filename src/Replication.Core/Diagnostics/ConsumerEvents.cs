using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of consumer instances, 3739 to 3749.</summary>
internal static partial class ConsumerEvents
{
    [LoggerMessage(3738, LogLevel.Warning,
        "Consumer '{Consumer}' of log '{GroupName}' goes back from position {Committed} to {Position}, because the "
        + "store of its inbox may have lost the effects of these records.")]
    public static partial void ConsumerReplays(
        this ILogger logger, string consumer, string groupName, long committed, long position);

    [LoggerMessage(3739, LogLevel.Information,
        "Consumer '{Consumer}' of log '{GroupName}' waits until this cluster is the log's primary.")]
    public static partial void ConsumerOnStandby(this ILogger logger, string consumer, string groupName);

    [LoggerMessage(3740, LogLevel.Information,
        "Consumer '{Consumer}' of log '{GroupName}' is active as '{Instance}', after position {Position}.")]
    public static partial void ConsumerActive(
        this ILogger logger, string consumer, string groupName, string instance, long position);

    [LoggerMessage(3741, LogLevel.Information,
        "Consumer '{Consumer}' of log '{GroupName}' has another active instance. This one waits to take over.")]
    public static partial void ConsumerWaiting(this ILogger logger, string consumer, string groupName);

    [LoggerMessage(3742, LogLevel.Warning,
        "Consumer '{Consumer}' of log '{GroupName}' lost its claim. Records may be delivered again.")]
    public static partial void ClaimLost(this ILogger logger, string consumer, string groupName);

    [LoggerMessage(3743, LogLevel.Warning,
        "Consumer '{Consumer}' of log '{GroupName}' was interrupted and keeps trying: {Reason}")]
    public static partial void ConsumerInterrupted(
        this ILogger logger, string consumer, string groupName, string reason);

    [LoggerMessage(3744, LogLevel.Warning,
        "Consumer '{Consumer}' of log '{GroupName}' failed to handle record {Position}, and will retry it.")]
    public static partial void HandlerFailed(
        this ILogger logger, Exception error, string consumer, string groupName, long position);

    [LoggerMessage(3745, LogLevel.Error,
        "Consumer '{Consumer}' of log '{GroupName}' gave up on record {Position}, and copied it to '{DeadLetterLog}'.")]
    public static partial void RecordDeadLettered(
        this ILogger logger, Exception error, string consumer, string groupName, long position, string deadLetterLog);

    [LoggerMessage(3746, LogLevel.Error,
        "Consumer '{Consumer}' of log '{GroupName}' failed, and will restart from its committed position.")]
    public static partial void ConsumerFailed(this ILogger logger, Exception error, string consumer, string groupName);

    [LoggerMessage(3747, LogLevel.Warning,
        "Consumer '{Consumer}' of log '{GroupName}' skipped {Count} trimmed records after position {Position}.")]
    public static partial void RecordsSkipped(
        this ILogger logger, string consumer, string groupName, long count, long position);

    [LoggerMessage(3748, LogLevel.Warning,
        "Consumer '{Consumer}' of log '{GroupName}' has been handling record {Position} for {Seconds:F0} s, and later "
        + "records wait. Give the handler's calls timeouts.")]
    public static partial void HandlerSlow(
        this ILogger logger, string consumer, string groupName, long position, double seconds);

    [LoggerMessage(3749, LogLevel.Warning,
        "Consumer '{Consumer}' of log '{GroupName}' did not finish record {Position} within ShutdownGracePeriod. It "
        + "cancels the handler and waits for it to return.")]
    public static partial void HandlerCancelled(this ILogger logger, string consumer, string groupName, long position);
}
