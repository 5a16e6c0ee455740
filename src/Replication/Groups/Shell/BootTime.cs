using System.Runtime.InteropServices;

namespace Replication.Groups.Shell;

/// <summary>The time since the machine started, including sleep. The framework's stopwatch counts sleep only on
/// Windows.</summary>
internal static unsafe class BootTime
{
    private const int LinuxBootTime = 7;

    // CLOCK_MONOTONIC_RAW is mach_continuous_time. CLOCK_MONOTONIC is derived from the wall clock there.
    private const int MacMonotonicRaw = 4;

    // It takes some ten nanoseconds and never waits. Found as the program's own calls are, so that a library that was
    // loaded first to have clocks run fast or slow, such as libfaketime, is asked too.
    private static readonly delegate* unmanaged[SuppressGCTransition]<int, TimeSpec*, int> Read = Find();

    /// <summary>Gets whether this machine has the clock.</summary>
    public static bool IsSupported { get; } = Read != null && Exists();

    /// <summary>Gets the time; callable where <see cref="IsSupported"/>.</summary>
    public static long Nanoseconds
    {
        get
        {
            TimeSpec time;
            _ = Read(BootTimeClock, &time);
            return (time.Seconds * 1_000_000_000) + time.Nanoseconds;
        }
    }

    private static int BootTimeClock => OperatingSystem.IsMacOS() ? MacMonotonicRaw : LinuxBootTime;

    private static delegate* unmanaged[SuppressGCTransition]<int, TimeSpec*, int> Find() =>
        (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS()) && Environment.Is64BitProcess
        && NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "clock_gettime", out nint address)
            ? (delegate* unmanaged[SuppressGCTransition]<int, TimeSpec*, int>)address : null;

    private static bool Exists()
    {
        TimeSpec time;
        return Read(BootTimeClock, &time) == 0;
    }

    private struct TimeSpec
    {
        public long Seconds;
        public long Nanoseconds;
    }
}
