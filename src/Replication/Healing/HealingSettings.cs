namespace Replication.Healing;

/// <summary>The settings of a <see cref="Healer"/>.</summary>
/// <param name="IsDryRun">Whether decisions are only logged.</param>
/// <param name="Interval">The time between two observations and reports: the longest election timeout.</param>
/// <param name="ReplaceVoterAfter">How long a voter must be silent before it is replaced.</param>
/// <param name="MoveLeaderAfter">How long a slow disk or an imbalance must last before a leader moves.</param>
internal sealed record HealingSettings(
    bool IsDryRun, TimeSpan Interval, TimeSpan ReplaceVoterAfter, TimeSpan MoveLeaderAfter)
{
    /// <summary>The fewest intervals that either delay may be, so that it spans several observations.</summary>
    public const int DelayIntervalsMin = 5;

    /// <summary>Gets how long it takes at most, on a working network, until every peer has reported a change.
    /// </summary>
    public TimeSpan ReportDelay => 2 * Interval;

    /// <summary>Gets the age from which a peer's report no longer counts.</summary>
    public TimeSpan ReportLifetime => 3 * Interval;

    /// <summary>Gets how long a spare must have responded without a break.</summary>
    public TimeSpan SpareUptime => ReplaceVoterAfter / 4;

    /// <summary>Gets how long a move of leadership is not repeated or reversed for the sake of balance.</summary>
    public TimeSpan MoveCooldown => 10 * MoveLeaderAfter;
}
