namespace Replication.Hosting;

/// <summary>A wall clock that is more than 30 days ahead of its node's trusted time.</summary>
/// <param name="WallClock">What the clock shows.</param>
/// <param name="TrustedTime">The time that the node uses until the clock is corrected or confirmed.</param>
public sealed record ClockJump(DateTimeOffset WallClock, DateTimeOffset TrustedTime);
