namespace Replication.Cluster.Placement;

/// <summary>The settings of a <see cref="PlacementAgent"/>.</summary>
/// <param name="Interval">The time between two reports, and between retries: the longest election timeout.</param>
/// <param name="DeadAfter">How long no node must have heard from a node before it counts as dead.</param>
/// <param name="BalanceAfter">How long an imbalance or a slow disk must last before anything moves.</param>
internal sealed record PlacementSettings(TimeSpan Interval, TimeSpan DeadAfter, TimeSpan BalanceAfter)
{
    /// <summary>The fewest intervals that either delay may be, so that it spans several observations.</summary>
    public const int DelayIntervalsMin = 5;

    /// <summary>Gets whether dead nodes are replaced and replicas are balanced without a request.</summary>
    public bool IsAutomatic { get; init; }

    /// <summary>Gets whether the moves that nobody requested are only logged.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>Gets the most moves at one time in the cluster.</summary>
    public int MaxMoves { get; init; } = 4;

    /// <summary>Gets the most moves at one time to or from one running node.</summary>
    public int MaxMovesPerNode { get; init; } = 2;

    /// <summary>Gets the commit rule of a store.</summary>
    public Func<string, CopyRule> CommitRuleOf { get; init; } = _ => CopyRule.Majority;

    /// <summary>Gets how long a node counts as full after a copy did not fit.</summary>
    public TimeSpan RefillAfter { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>Gets the longest interruption that a long copy waits out.</summary>
    public TimeSpan MaxInterruption => new(Math.Min(DeadAfter.Ticks, 5 * TimeSpan.TicksPerMinute));

    /// <summary>Gets how long it takes at most, on a working network, until every peer has reported a change.
    /// </summary>
    public TimeSpan ReportDelay => 2 * Interval;

    /// <summary>Gets how long a spare must have responded without a break.</summary>
    public TimeSpan SpareUptime => DeadAfter / 4;

    /// <summary>Gets how long a move of leadership is not repeated or reversed for the sake of balance.</summary>
    public TimeSpan MoveCooldown => 10 * BalanceAfter;

    /// <summary>Gets after how much silence a node counts as unreachable.</summary>
    public TimeSpan ReportLifetime => 4 * Interval;

    /// <summary>Gets the least time that a move waits for an unreachable node.</summary>
    public TimeSpan AbandonAfter => 10 * Interval;

    /// <summary>Gets how long a move, or the spreading of leaders, may make no progress.</summary>
    public TimeSpan StuckAfter => 30 * Interval;
}
