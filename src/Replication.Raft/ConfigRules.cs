namespace Replication.Raft;

/// <summary>What settings and a recovered state must fulfil.</summary>
internal static class ConfigRules
{
    /// <summary>Checks settings.</summary>
    /// <param name="config">The settings.</param>
    /// <exception cref="ArgumentException">One is out of bounds.</exception>
    public static void Check(RaftConfig config)
    {
        CheckFounders(config);
        Demand(
            config.HeartbeatInterval > TimeSpan.Zero,
            nameof(RaftConfig.HeartbeatInterval),
            config.HeartbeatInterval,
            "must be positive");
        Demand(
            config.ElectionTimeoutMin >= 2 * config.HeartbeatInterval,
            nameof(RaftConfig.ElectionTimeoutMin),
            config.ElectionTimeoutMin,
            "must be at least twice the heartbeat interval");
        Demand(
            config.ElectionTimeoutMax > config.ElectionTimeoutMin,
            nameof(RaftConfig.ElectionTimeoutMax),
            config.ElectionTimeoutMax,
            "must be more than the shortest election timeout");
        Demand(
            config.ElectionTimeoutMax <= TimeSpan.FromDays(1),
            nameof(RaftConfig.ElectionTimeoutMax),
            config.ElectionTimeoutMax,
            "must be at most a day");
        Demand(
            config.IdleHeartbeatInterval >= TimeSpan.Zero && config.IdleHeartbeatInterval <= TimeSpan.FromHours(1),
            nameof(RaftConfig.IdleHeartbeatInterval),
            config.IdleHeartbeatInterval,
            "must be from zero to an hour");
        Demand(
            config.LeaseDuration >= TimeSpan.Zero && config.LeaseDuration < config.ElectionTimeoutMin,
            nameof(RaftConfig.LeaseDuration),
            config.LeaseDuration,
            "must be from zero to less than the shortest election timeout");
        Demand(
            config.ClockDriftMax is >= 0 and <= 0.25,
            nameof(RaftConfig.ClockDriftMax),
            config.ClockDriftMax,
            "must be from 0 to 0.25");
        DemandPositive(config.AppendEntriesMax, nameof(RaftConfig.AppendEntriesMax));
        DemandPositive(config.AppendBytesMax, nameof(RaftConfig.AppendBytesMax));
        DemandPositive(config.InflightEntriesMax, nameof(RaftConfig.InflightEntriesMax));
        DemandPositive(config.InflightMessagesMax, nameof(RaftConfig.InflightMessagesMax));
        DemandPositive(config.InflightBytesMax, nameof(RaftConfig.InflightBytesMax));
    }

    /// <summary>Checks a recovered state.</summary>
    /// <param name="recovery">The state.</param>
    /// <param name="last">The last index of its log.</param>
    /// <exception cref="ArgumentException">It contradicts itself.</exception>
    public static void Check(RaftRecovery recovery, LogIndex last)
    {
        if (recovery.CommitIndex > last)
        {
            throw new ArgumentException(
                $"The recovered log ends at {last}, but {recovery.CommitIndex} was committed.", nameof(recovery));
        }

        if (recovery.Base.Term > recovery.HardState.CurrentTerm)
        {
            throw new ArgumentException(
                $"The compacted log ends in term {recovery.Base.Term}, but the persisted term is"
                + $" {recovery.HardState.CurrentTerm}.",
                nameof(recovery));
        }
    }

    /// <summary>Checks that a group can commit anything.</summary>
    /// <param name="config">The settings.</param>
    /// <param name="membership">Who belongs to the group.</param>
    /// <exception cref="ArgumentException">Its members can't fulfil the commit rule.</exception>
    public static void Check(RaftConfig config, Membership membership)
    {
        CopyRule rule = config.CommitRule;
        string? obstacle = membership.Members.Count == 0 ? null : rule.Obstacle(membership.Members);
        Demand(
            obstacle is null, nameof(RaftConfig.CommitRule), rule,
            $"must be satisfiable by the members {membership} ({obstacle})",
            " After a restore, start without the rule, and set it once the group has the replicas that it needs.");
    }

    private static void CheckFounders(RaftConfig config)
    {
        Demand(config.NodeId.Value > 0, nameof(RaftConfig.NodeId), config.NodeId, "must be positive");
        ArgumentNullException.ThrowIfNull(config.Founders, nameof(RaftConfig.Founders));
        Demand(
            config.Founders.Members.Count == 0 || config.Founders.Find(config.NodeId) is not null,
            nameof(RaftConfig.Founders),
            config.Founders,
            $"must have node {config.NodeId} among its members, or be empty on a node that joins");
        Demand(!config.Founders.IsJoint, nameof(RaftConfig.Founders), config.Founders, "must be one configuration");
    }

    private static void DemandPositive(long value, string setting) =>
        Demand(value >= 1, setting, value, "must be at least 1");

    private static void Demand<T>(bool condition, string setting, T value, string rule, string advice = "")
    {
        if (!condition)
        {
            throw new ArgumentException($"{setting} {rule}, but it is {value}.{advice}", setting);
        }
    }
}
