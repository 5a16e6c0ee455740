using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of the clock guard, 8500 to 8599.</summary>
internal static partial class ClockEvents
{
    [LoggerMessage(8500, LogLevel.Warning,
        "The clock shows {WallClock:u}, more than 30 days after the last trusted time, {TrustedTime:u}. The node "
            + "serves, but stamps writes and expires deadlines by the trusted time. Correct the clock, or if it is "
            + "right, run 'replication confirm-clock' or call ReplicaHost.ConfirmClockAsync.")]
    public static partial void ClockJumped(this ILogger logger, DateTimeOffset wallClock, DateTimeOffset trustedTime);

    [LoggerMessage(8501, LogLevel.Information,
        "The clock was corrected or confirmed. Log time follows it again, from {WallClock:u}.")]
    public static partial void ClockAccepted(this ILogger logger, DateTimeOffset wallClock);

    [LoggerMessage(8502, LogLevel.Warning,
        "The file 'clock' is damaged and will be replaced. The clock is checked against the log instead.")]
    public static partial void ClockFileDamaged(this ILogger logger);
}
