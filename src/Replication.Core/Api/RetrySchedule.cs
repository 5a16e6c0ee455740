namespace Replication;

/// <summary>Exponential backoff with jitter, for every retry loop whose delay grows.</summary>
/// <remarks>Code that the simulator runs uses fixed delays instead, because the jitter is not seeded.</remarks>
/// <param name="First">The limit of the first delay. Each retry doubles it.</param>
/// <param name="Max">The highest limit.</param>
internal readonly record struct RetrySchedule(TimeSpan First, TimeSpan Max)
{
    /// <summary>Gets the longest delay before a retry. Retries count from 0, and lower numbers count as 0.</summary>
    public TimeSpan LimitOf(long retry) =>
        TimeSpan.FromTicks((long)Math.Min(Math.ScaleB(First.Ticks, (int)Math.Clamp(retry, 0, 63)), Max.Ticks));

    /// <summary>Draws a delay from the upper half of the limit, so that callers do not retry in step.</summary>
    public TimeSpan DelayOf(long retry) => LimitOf(retry) * (0.5 + (Random.Shared.NextDouble() / 2));
}
