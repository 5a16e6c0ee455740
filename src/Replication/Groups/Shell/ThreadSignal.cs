using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Replication.Groups.Shell;

/// <summary>Wakes the one thread that waits for it; without a wait under way, the next one ends at once.</summary>
/// <remarks>
/// The framework's events signal within a lock that the woken thread needs first: on the waker's processor it wakes,
/// waits for the lock, and has to be woken again. On Linux the kernel is asked directly (futex).
/// </remarks>
/// <param name="usesEvent">Uses the event of other systems on Linux too, so that tests cover it.</param>
[SuppressMessage("Design", "CA1001", Justification = "Signalled for as long as somebody holds it.")]
internal sealed unsafe partial class ThreadSignal(bool usesEvent = false)
{
    private const int None = 0;
    private const int Signalled = 1;
    private const int Waiting = 2;

    // Among the threads of this process.
    private const int WaitPrivate = 128;
    private const int WakePrivate = 129;

    // What other threads write lies in other lines of the cache.
    private const int LineLength = 16;
    private static readonly nint Futex = NumberOfFutex();

    // The kernel knows the state by its address.
    private readonly int[] _memory = GC.AllocateArray<int>(3 * LineLength, pinned: true);
    private readonly AutoResetEvent? _event = usesEvent || Futex == 0 ? new AutoResetEvent(false) : null;

    private ref int State => ref _memory[LineLength];

    /// <summary>Ends the wait under way, or else the next one.</summary>
    public void Set()
    {
        if (_event is not null)
        {
            _event.Set();
        }
        else if (Interlocked.Exchange(ref State, Signalled) == Waiting)
        {
            Ask(WakePrivate, 1, null);
        }
    }

    /// <summary>Waits for <see cref="Set"/>; may end early. For one thread at a time.</summary>
    /// <param name="time">How long at most.</param>
    public void Wait(TimeSpan time)
    {
        if (_event is not null)
        {
            _event.WaitOne(time);
            return;
        }

        if (Interlocked.CompareExchange(ref State, Waiting, None) == None)
        {
            TimeSpec limit = new()
            {
                Seconds = time.Ticks / TimeSpan.TicksPerSecond,
                Nanoseconds = time.Ticks % TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick,
            };
            Ask(WaitPrivate, Waiting, &limit);
        }

        // A full fence: what was done before a signal that is taken back here is seen from now on.
        Interlocked.Exchange(ref State, None);
    }

    private static nint NumberOfFutex() => RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 when OperatingSystem.IsLinux() => 202,
        Architecture.Arm64 when OperatingSystem.IsLinux() => 98,
        _ => 0,
    };

    private void Ask(nint operation, nint value, TimeSpec* limit)
    {
        // An error is a wait that ends early.
        fixed (int* state = &State)
        {
            _ = SystemCall(Futex, state, operation, value, limit);
        }
    }

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint SystemCall(nint number, int* address, nint operation, nint value, TimeSpec* limit);

    private struct TimeSpec
    {
        public long Seconds;
        public long Nanoseconds;
    }
}
