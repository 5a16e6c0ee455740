namespace Replication.Tests;

public sealed class RetryScheduleTests
{
    [Theory]
    [InlineData(-3, 20)]
    [InlineData(0, 20)]
    [InlineData(4, 320)]
    [InlineData(5, 500)]
    [InlineData(64, 500)]
    [InlineData(long.MaxValue, 500)]
    public void Delays_spread_over_the_upper_half_of_a_doubling_limit(long retry, double limit)
    {
        RetrySchedule schedule = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(500));

        double[] delays = [.. Enumerable.Range(0, 1000).Select(_ => schedule.DelayOf(retry).TotalMilliseconds)];

        Assert.InRange(delays.Min(), 0.5 * limit, 0.6 * limit);
        Assert.InRange(delays.Max(), 0.9 * limit, limit);
    }
}
