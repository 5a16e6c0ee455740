using Replication.Diagnostics;
using Replication.Raft.Primitives;

namespace Replication.Tests.Diagnostics;

public sealed class RecentFlushesTests
{
    private readonly RecentFlushes _flushes = new();

    [Fact]
    public void A_burst_of_fast_flushes_does_not_hide_slow_seconds_and_one_slow_flush_is_not_typical()
    {
        for (int i = 0; i < 500; i++)
        {
            Flush(at: 1000 + i, took: 1);
        }

        Flush(at: 2900, took: 900);
        Assert.Equal(new(501, 2, Ms(1), Ms(900), TimeSpan.Zero), _flushes.Read(At(3000)));

        Flush(at: 3300, took: 100);
        Flush(at: 3800, took: 300);
        Assert.Equal(new(503, 3, Ms(200), Ms(900), TimeSpan.Zero), _flushes.Read(At(4000)));
    }

    [Fact]
    public void Flushes_are_forgotten_after_the_window()
    {
        Flush(at: 1500, took: 400);
        Assert.Equal(1, _flushes.Read(At(30_999)).Count);
        Assert.Equal(default, _flushes.Read(At(31_000)));

        Flush(at: 31_500, took: 2);
        Assert.Equal(new(1, 1, Ms(2), Ms(2), TimeSpan.Zero), _flushes.Read(At(32_000)));
    }

    [Fact]
    public void A_stall_counts_from_the_last_progress_while_a_flush_waits()
    {
        _flushes.Started(At(5000));
        _flushes.Started(At(6000));
        Assert.Equal(Ms(2000), _flushes.Read(At(7000)).Stalled);

        _flushes.Completed(At(8000), Ms(3000));
        Assert.Equal(Ms(60_000), _flushes.Read(At(68_000)).Stalled);

        // Another thread may have read the clock earlier.
        Assert.Equal(TimeSpan.Zero, _flushes.Read(At(7999)).Stalled);

        _flushes.Completed(At(69_000), Ms(63_000));
        Assert.Equal(TimeSpan.Zero, _flushes.Read(At(80_000)).Stalled);
    }

    private static TimeSpan Ms(int count) => TimeSpan.FromMilliseconds(count);

    private static Instant At(int milliseconds) => new Instant(0) + Ms(milliseconds);

    private void Flush(int at, int took)
    {
        _flushes.Started(At(at - took));
        _flushes.Completed(At(at), Ms(took));
    }
}
