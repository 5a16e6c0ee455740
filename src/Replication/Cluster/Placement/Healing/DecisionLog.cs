using Microsoft.Extensions.Logging;
using Replication.Diagnostics;

namespace Replication.Cluster.Placement;

/// <summary>Logs decisions. One that is not carried out recurs at every step, and is logged again only if it changes
/// or after a while.</summary>
internal sealed class DecisionLog(ILogger logger, TimeSpan repeatAfter)
{
    private readonly Dictionary<(GroupId, HealingGoal), (string Action, string? Obstacle, TimeSpan At)> _logged = [];

    public void Acting(LedGroup group, Decision decision)
    {
        LogLevel level = LevelOf(decision);
        logger.HealingActs(level, group.Status.Name, decision.Action, decision.Evidence);
    }

    public void Ended(LedGroup group, Decision decision, string? failure)
    {
        if (failure is null)
        {
            logger.HealingCompleted(group.Status.Name, decision.Action);
        }
        else
        {
            logger.HealingFailed(group.Status.Name, decision.Action, failure);
        }
    }

    /// <summary>Logs a decision that has an obstacle, or one of a dry run.</summary>
    public void NotActing(LedGroup group, Decision decision, TimeSpan now)
    {
        if (_logged.TryGetValue((group.Id, decision.Goal), out var last)
            && (last.Action, last.Obstacle) == (decision.Action, decision.Obstacle) && now - last.At < repeatAfter)
        {
            return;
        }

        _logged[(group.Id, decision.Goal)] = (decision.Action, decision.Obstacle, now);
        if (decision.Obstacle is { } obstacle)
        {
            logger.HealingBlocked(group.Status.Name, decision.Action, obstacle, decision.Evidence);
        }
        else
        {
            LogLevel level = LevelOf(decision);
            logger.HealingWouldAct(level, group.Status.Name, decision.Action, decision.Evidence);
        }
    }

    /// <summary>Forgets a group that this node no longer leads.</summary>
    public void Forget(GroupId group)
    {
        foreach (HealingGoal goal in Enum.GetValues<HealingGoal>())
        {
            _logged.Remove((group, goal));
        }
    }

    private static LogLevel LevelOf(Decision decision) =>
        decision.Goal == HealingGoal.BalanceLeaders ? LogLevel.Information : LogLevel.Warning;
}
