using System.Diagnostics;
using System.Runtime.InteropServices;
using KvProcesses.Workloads;

namespace Replication.Load.Measuring;

/// <summary>Moments at which callers come who know nothing of each other.</summary>
/// <param name="perSecond">How many come in a second, on average.</param>
/// <param name="random">Decides when.</param>
internal sealed partial class RandomArrivals(int perSecond, SplitMix64 random)
{
    private long _due = Stopwatch.GetTimestamp();

    /// <summary>Waits on this thread until somebody comes.</summary>
    /// <returns>When that was; the past if others kept the thread from it.</returns>
    public long Next()
    {
        _due += (long)(-Math.Log(1 - random.NextDouble()) / perSecond * Stopwatch.Frequency);
        while (Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), _due) is { Ticks: > 0 } left)
        {
            // The framework sleeps for whole milliseconds.
            if (OperatingSystem.IsWindows())
            {
                Thread.Sleep(left);
            }
            else
            {
                _ = Sleep((uint)left.TotalMicroseconds + 1);
            }
        }

        return _due;
    }

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int Sleep(uint microseconds);
}
