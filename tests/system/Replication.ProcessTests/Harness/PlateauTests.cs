using Harness.Soak;
using Replication.Testing.Checkers;

namespace Replication.ProcessTests.Harness;

public sealed class PlateauTests
{
    [Fact]
    public void A_sawtooth_that_rises_for_an_hour_has_leveled_off() => Assert.Equal(
        Validity.Valid, Check(Plateau.Disk, minute => 100 + (3 * Math.Min(minute, 60)) + (minute % 17 * 4)));

    [Fact]
    public void A_slow_leak_has_not()
    {
        Assert.Equal(Validity.Invalid, Check(Plateau.Memory, minute => 150 + minute));
        Assert.Equal(Validity.Invalid, Check(Plateau.Threads, minute => 30 + (minute / 5)));
        Assert.Equal(Validity.Invalid, Check(Plateau.Descriptors, minute => 200 + minute));
    }

    [Fact]
    public void A_few_slow_minutes_are_no_trend() =>
        Assert.Equal(Validity.Valid, Check(Plateau.Latency, minute => minute is > 100 and < 105 ? 500 : 8));

    [Fact]
    public void A_short_run_has_no_verdict() => Assert.Equal(Validity.Unknown, Check(Plateau.Memory, _ => 1, 119));

    private static Validity Check(Plateau measure, Func<int, double> at, int minutes = 120) =>
        measure.Check([.. Enumerable.Range(0, minutes).Select(at)], TimeSpan.FromMinutes(minutes)).Validity;
}
