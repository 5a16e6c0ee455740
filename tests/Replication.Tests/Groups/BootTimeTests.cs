using System.Diagnostics;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

public sealed class BootTimeTests
{
    [UnixFact("The stopwatch of Windows already counts sleep.")]
    public async Task The_clock_exists_and_keeps_pace_with_the_stopwatch()
    {
        Assert.True(BootTime.IsSupported);
        Stopwatch outer = Stopwatch.StartNew();
        long start = BootTime.Nanoseconds;
        Stopwatch inner = Stopwatch.StartNew();
        await Task.Delay(100);
        inner.Stop();
        double elapsed = BootTime.Nanoseconds - start;

        Assert.InRange(elapsed, inner.Elapsed.TotalNanoseconds * 0.99, outer.Elapsed.TotalNanoseconds * 1.01);
    }
}
