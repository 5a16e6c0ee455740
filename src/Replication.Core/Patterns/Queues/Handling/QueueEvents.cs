using Microsoft.Extensions.Logging;

namespace Replication.Patterns.Queues;

/// <summary>The log messages of queues. They name no ids, which can be personal data.</summary>
internal static partial class QueueEvents
{
    [LoggerMessage(3780, LogLevel.Warning, "Attempt {Attempt} of a message of queue '{Queue}' failed. It is retried.")]
    public static partial void MessageFailed(this ILogger logger, Exception error, string queue, int attempt);

    [LoggerMessage(3781, LogLevel.Error,
        "A message is dead after attempt {Attempt}. Run 'replication queue dead {Queue} --store {Store}' to see it.")]
    public static partial void MessageDied(
        this ILogger logger, Exception error, int attempt, string queue, string store);

    [LoggerMessage(EventId = 3782,
        Message = "A call of queue '{Queue}' to store '{Store}' failed, and is repeated. No message is lost: {Reason}")]
    public static partial void QueueInterrupted(
        this ILogger logger, LogLevel level, string queue, string store, string reason);

    [LoggerMessage(3783, LogLevel.Warning,
        "A handler of queue '{Queue}' still runs {Seconds} s after it was canceled, and may overlap with the next "
        + "attempt. Pass its cancellation token to every call that waits.")]
    public static partial void HandlerAbandoned(this ILogger logger, string queue, double seconds);

    [LoggerMessage(3784, LogLevel.Error, "The handlers of queue '{Queue}' in store '{Store}' restart after a pause.")]
    public static partial void QueueFailed(this ILogger logger, Exception error, string queue, string store);
}
