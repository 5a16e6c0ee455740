using System.Runtime.InteropServices;

namespace KvProcesses.Processes;

/// <summary>Signals that the framework can't send: kill(2). Windows has none.</summary>
public static partial class PosixSignals
{
    public const int Interrupt = 2;
    public const int Kill = 9;
    public const int Terminate = 15;

    public static int Continue => OperatingSystem.IsLinux() ? 18 : 19;

    public static int Stop => OperatingSystem.IsLinux() ? 19 : 17;

    /// <summary>Sends a signal to exactly one process; a process that has ended is no error.</summary>
    public static void Send(int processId, int signal)
    {
        if (OperatingSystem.IsWindows())
        {
            throw new PlatformNotSupportedException($"Windows cannot send signal {signal}. Use Linux or macOS.");
        }

        // 0 and negative numbers name whole process groups, the caller's own among them.
        ArgumentOutOfRangeException.ThrowIfLessThan(processId, 2);
        const int noSuchProcess = 3;
        if (SendSignal(processId, signal) != 0 && Marshal.GetLastPInvokeError() != noSuchProcess)
        {
            throw new InvalidOperationException(
                $"kill({processId}, {signal}) failed: {Marshal.GetLastPInvokeErrorMessage()}.");
        }
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int SendSignal(int processId, int signal);
}
