using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Replication.Load.Delays;

/// <summary>Starts processes whose flushes and positional reads each wait before they run. Waits overlap.</summary>
/// <remarks>The kernel suspends these calls until this process lets them continue: see seccomp_unotify(2). That needs
/// no root. A preloaded library would miss etcd, because Go does not call the C library.</remarks>
internal sealed unsafe partial class SlowDisk(double flushMilliseconds, double readMilliseconds)
{
    private const int SeccompCall = 317;
    private const int SetFilter = 1;
    private const int NewListener = 8;
    private const int IgnoreSignalsWhileWaiting = 32;
    private const int NoNewPrivileges = 38;
    private const uint ReceiveCall = 0xc0502100;
    private const uint SendResponse = 0xc0182101;

    // On x64: fsync and fdatasync; pread64, preadv and preadv2.
    private static readonly uint[] Flushes = [74, 75];
    private static readonly uint[] Reads = [17, 295, 327];

    private long _delayedCalls;

    /// <summary>Gets or sets whether calls run at once, as while a store is filled.</summary>
    public bool IsSuspended { get; set; }

    public long DelayedCalls => Interlocked.Read(ref _delayedCalls);

    public Process Start(ProcessStartInfo program)
    {
        if (!OperatingSystem.IsLinux() || RuntimeInformation.OSArchitecture != Architecture.X64)
        {
            throw new InvalidOperationException("Disk delays need Linux on x64.");
        }

        // A filter stays with its thread and that thread's children, so the supervisor must not be one of them.
        TaskCompletionSource<int> listener = new();
        _ = PreciseWait.OnThread(() => Supervise(listener.Task.Result));
        return Task.Factory.StartNew(
            () =>
            {
                listener.SetResult(FilterThisThread());
                return Process.Start(program)!;
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).GetAwaiter().GetResult();
    }

    private int FilterThisThread()
    {
        uint[] calls = [.. flushMilliseconds > 0 ? Flushes : [], .. readMilliseconds > 0 ? Reads : []];
        Instruction[] filter =
        [
            Instruction.LoadCallNumber,
            .. calls.Select((call, index) => Instruction.SkipIfEqual(call, calls.Length - index)),
            Instruction.Allow,
            Instruction.Notify,
        ];
        fixed (Instruction* first = filter)
        {
            _ = PreciseWait.ControlThread(NoNewPrivileges, 1, 0, 0, 0);
            FilterProgram program = new((ushort)filter.Length, (nint)first);
            int listener = Seccomp(SeccompCall, SetFilter, NewListener | IgnoreSignalsWhileWaiting, in program);
            return listener >= 0 ? listener : throw new InvalidOperationException(
                $"Disk delays need seccomp notifications and Linux 5.19: {Marshal.GetLastPInvokeErrorMessage()}.");
        }
    }

    private void Supervise(int listener)
    {
        using SafeFileHandle owner = new(listener, ownsHandle: true);
        PriorityQueue<ulong, long> waiting = new();

        // Any other event means that the process has ended.
        while (PreciseWait.Until(listener, waiting.TryPeek(out _, out long next) ? next : null)
            is var events and (0 or PreciseWait.Readable))
        {
            Notification call = default;
            if (events != 0 && Control(listener, ReceiveCall, &call) == 0)
            {
                double delay = IsSuspended ? 0 : Flushes.Contains(call.Number) ? flushMilliseconds : readMilliseconds;
                Interlocked.Add(ref _delayedCalls, delay > 0 ? 1 : 0);
                waiting.Enqueue(call.Id, PreciseWait.After(delay));
            }

            while (waiting.TryPeek(out _, out long due) && due <= Stopwatch.GetTimestamp())
            {
                // This fails only if the caller was killed.
                Response response = new(waiting.Dequeue(), 0, 0, Response.Continue);
                _ = Control(listener, SendResponse, &response);
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static partial int Seccomp(nint call, nint operation, nint flags, in FilterProgram program);

    [LibraryImport("libc", EntryPoint = "ioctl")]
    private static partial int Control(int descriptor, nuint request, void* argument);

    private readonly record struct Instruction(ushort Code, byte SkipIfTrue, byte SkipIfFalse, uint Operand)
    {
        public static Instruction LoadCallNumber => new(0x20, 0, 0, 0);

        public static Instruction Allow => new(0x06, 0, 0, 0x7fff0000);

        public static Instruction Notify => new(0x06, 0, 0, 0x7fc00000);

        public static Instruction SkipIfEqual(uint value, int count) => new(0x15, (byte)count, 0, value);
    }

    private readonly record struct FilterProgram(ushort Length, nint Instructions);

    [StructLayout(LayoutKind.Sequential, Size = 80)]
    private readonly record struct Notification(ulong Id, uint Thread, uint Flags, uint Number);

    private readonly record struct Response(ulong Id, long Value, int Error, uint Flags)
    {
        public const uint Continue = 1;
    }
}
