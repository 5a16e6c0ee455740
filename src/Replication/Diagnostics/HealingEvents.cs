using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of self-healing, 5300 to 5399.</summary>
internal static partial class HealingEvents
{
    [LoggerMessage(5300, LogLevel.Information,
        "Self-healing is {Mode}: it replaces a voter after {ReplaceVoterAfter} and moves a leader after "
            + "{MoveLeaderAfter}.")]
    public static partial void HealingStarted(
        this ILogger logger, string mode, TimeSpan replaceVoterAfter, TimeSpan moveLeaderAfter);

    [LoggerMessage(EventId = 5301, Message = "Group {GroupName}: self-healing will {Action}. Evidence: {Evidence}.")]
    public static partial void HealingActs(
        this ILogger logger, LogLevel level, string groupName, string action, string evidence);

    [LoggerMessage(5302, LogLevel.Information, "Group {GroupName}: self-healing completed: {Action}.")]
    public static partial void HealingCompleted(this ILogger logger, string groupName, string action);

    [LoggerMessage(5303, LogLevel.Warning,
        "Group {GroupName}: self-healing could not confirm its attempt to {Action}: {Reason}.")]
    public static partial void HealingFailed(this ILogger logger, string groupName, string action, string reason);

    [LoggerMessage(
        EventId = 5304, Message = "Group {GroupName}: dry run: self-healing would {Action}. Evidence: {Evidence}.")]
    public static partial void HealingWouldAct(
        this ILogger logger, LogLevel level, string groupName, string action, string evidence);

    [LoggerMessage(5305, LogLevel.Warning,
        "Group {GroupName}: self-healing cannot {Action}: {Obstacle}. Evidence: {Evidence}.")]
    public static partial void HealingBlocked(
        this ILogger logger, string groupName, string action, string obstacle, string evidence);
}
