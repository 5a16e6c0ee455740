using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Replication.Load.Delays;

/// <summary>Waits for input or a deadline on Linux. The framework's timers round to whole milliseconds.</summary>
internal static partial class PreciseWait
{
    public const short Readable = 1;

    private const int SetTimerSlack = 29;

    /// <summary>Gets the <see cref="Stopwatch"/> timestamp of a moment in the future.</summary>
    public static long After(double milliseconds) =>
        Stopwatch.GetTimestamp() + (long)(milliseconds * Stopwatch.Frequency / 1000);

    /// <summary>Runs work on a new thread, whose timers the kernel does not round up by 50 µs.</summary>
    public static Task OnThread(Action work) => Task.Factory.StartNew(
        () =>
        {
            _ = ControlThread(SetTimerSlack, 1, 0, 0, 0);
            work();
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Returns the events of a descriptor, or 0 at the deadline. It may also return 0 earlier.</summary>
    /// <param name="descriptor">-1 to wait only for the deadline.</param>
    /// <param name="deadline">A timestamp; null for none.</param>
    public static short Until(int descriptor, long? deadline)
    {
        TimeSpan left = Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), deadline ?? After(1000));
        PollEntry entry = new(descriptor, Readable, 0);
        Timeout timeout = new(0, (nint)Math.Clamp(left.TotalNanoseconds, 0, 999_999_999));
        return Poll(ref entry, 1, in timeout, 0) > 0 ? entry.Returned : (short)0;
    }

    [LibraryImport("libc", EntryPoint = "prctl")]
    public static partial int ControlThread(int option, nint value, nint unused1, nint unused2, nint unused3);

    [LibraryImport("libc", EntryPoint = "ppoll")]
    private static partial int Poll(ref PollEntry entry, nint count, in Timeout timeout, nint signals);

    private readonly record struct PollEntry(int Descriptor, short Requested, short Returned);

    private readonly record struct Timeout(nint Seconds, nint Nanoseconds);
}
