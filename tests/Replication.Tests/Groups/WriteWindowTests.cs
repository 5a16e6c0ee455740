using Replication.Primitives;

namespace Replication.Tests.Groups;

public sealed class WriteWindowTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private readonly WriteWindow _window = new(minBytes: 100, maxBytes: 1000);
    private long _ended;
    private TimeSpan _now;

    [Theory]
    [InlineData(0.01, "200 400 800 1000 1000")]
    [InlineData(0.9, "111 123 136 151 167")]
    [InlineData(3, "100 100 100 100 100")]
    public void The_limit_at_most_doubles_while_a_full_window_ends_within_a_second(double seconds, string limits) =>
        Assert.Equal(limits, string.Join(' ', new int[5].Select(_ => Round(_window.LimitBytes, seconds))));

    [Fact]
    public void A_light_load_does_not_widen_the_window() =>
        Assert.Equal([200L, 200, 200, 200], new long[] { 100, 100, 10, 100 }.Select(bytes => Round(bytes, 0.001)));

    [Fact]
    public void The_limit_shrinks_before_a_slow_sample_ends()
    {
        Array.ForEach(new int[4], _ => Round(_window.LimitBytes, 0.01));

        _window.Observe(_ended, 1000, _now);
        _window.Observe(_ended + 100, 1000, _now + TimeSpan.FromSeconds(4));

        Assert.InRange(_window.LimitBytes, 249, 250);
    }

    [Theory]
    [InlineData(100, 6.9, false), InlineData(100, 7.1, true)]
    [InlineData(0, 8.9, false), InlineData(0, 9.1, true)]
    [InlineData(1_000_000, 3.9, false), InlineData(1_000_000, 4.1, true)]
    public void A_write_that_has_waited_must_be_expected_to_end_in_time(long bytes, double waited, bool isTooLate)
    {
        Round(100, seconds: 2);

        Assert.Equal(isTooLate, _window.IsTooLate(bytes, TimeSpan.FromSeconds(waited), Timeout));
    }

    [Fact]
    public void An_idle_window_forgets_its_samples()
    {
        Round(500, seconds: 2);
        Assert.Equal((250, true), (_window.LimitBytes, _window.IsTooLate(500, Timeout * 0.8, Timeout)));

        _window.Observe(_ended, 0, _now + (WriteWindow.Memory * 1.1));

        Assert.Equal((100, false), (_window.LimitBytes, _window.IsTooLate(500, Timeout * 0.8, Timeout)));
    }

    private long Round(long bytes, double seconds)
    {
        _window.Observe(_ended, bytes, _now);
        (_ended, _now) = (_ended + bytes, _now + TimeSpan.FromSeconds(seconds));
        _window.Observe(_ended, 0, _now);
        return _window.LimitBytes;
    }
}
