using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;

namespace Replication.Cli.Output;

/// <summary>Writes lines to standard output, and tells whether each one arrived.</summary>
/// <remarks>The console hides a broken pipe. A pipe also accepts 64 KiB that a reader such as <c>head</c> discards, so
/// on Linux a line counts only once the reader has taken it.</remarks>
internal static class ConfirmedOutput
{
    private const int Descriptor = 1;
    private const int Interrupted = 4; // EINTR
    private const int BrokenPipe = 32; // EPIPE
    private const int GetPipeSize = 1032; // F_GETPIPE_SZ
    private const int GetUnreadBytes = 0x541B; // FIONREAD
    private const int WindowsOutput = -11; // STD_OUTPUT_HANDLE
    private const int WindowsBrokenPipe = 109; // ERROR_BROKEN_PIPE
    private const int WindowsPipeClosing = 232; // ERROR_NO_DATA

    private static readonly int WouldBlock = OperatingSystem.IsLinux() ? 11 : 35; // EAGAIN
    private static readonly bool IsLinuxPipe = OperatingSystem.IsLinux() && Fcntl(Descriptor, GetPipeSize) > 0;
    private static readonly TimeSpan SpinTime = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan StopGrace = TimeSpan.FromSeconds(1);

    /// <returns>False if the reader is gone, or has not taken the line when the command must stop.</returns>
    /// <exception cref="IOException">The write failed for another reason, such as a full disk.</exception>
    public static bool TryWriteLine(string line, CancellationToken stop)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(line + Environment.NewLine);
        for (int offset = 0; offset < bytes.Length;)
        {
            int written = WriteSome(bytes.AsSpan(offset));
            if (written < 0)
            {
                return false;
            }

            offset += written;
        }

        return !IsLinuxPipe || WaitUntilRead(stop);
    }

    // Returns -1 if the reader is gone.
    private static int WriteSome(Span<byte> bytes)
    {
        if (OperatingSystem.IsWindows())
        {
            return WriteFile(GetStdHandle(WindowsOutput), ref bytes[0], bytes.Length, out int count, 0) != 0 ? count
                : Marshal.GetLastPInvokeError() is WindowsBrokenPipe or WindowsPipeClosing ? -1
                : throw Failure();
        }

        int written = (int)Write(Descriptor, ref bytes[0], bytes.Length);
        int error = written < 0 ? Marshal.GetLastPInvokeError() : 0;
        if (error == Interrupted || error == WouldBlock)
        {
            Thread.Sleep(1);
            return 0;
        }

        return error is 0 or BrokenPipe ? written : throw Failure();
    }

    private static IOException Failure() =>
        new($"Standard output cannot be written: {Marshal.GetLastPInvokeErrorMessage().TrimEnd('.')}.");

    // No event signals that a pipe has become empty.
    private static bool WaitUntilRead(CancellationToken stop)
    {
        long start = Stopwatch.GetTimestamp();
        while (HasUnreadBytes())
        {
            TimeSpan waited = Stopwatch.GetElapsedTime(start);
            if (OutputPipe.IsClosed || (stop.IsCancellationRequested && waited > StopGrace))
            {
                return !HasUnreadBytes();
            }

            Thread.Sleep(waited < SpinTime ? 0 : (int)Math.Clamp(waited.TotalMilliseconds / 10, 1, 50));
        }

        return true;
    }

    private static bool HasUnreadBytes() => Ioctl(Descriptor, GetUnreadBytes, out int count) == 0 && count > 0;

    [DllImport("libc", EntryPoint = "write", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern nint Write(int descriptor, ref byte bytes, nint count);

    [DllImport("libc", EntryPoint = "fcntl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Fcntl(int descriptor, int command);

    [DllImport("libc", EntryPoint = "ioctl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Ioctl(int descriptor, nuint request, out int value);

    [DllImport("kernel32")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static extern nint GetStdHandle(int device);

    [DllImport("kernel32", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static extern int WriteFile(nint handle, ref byte bytes, int count, out int written, nint overlapped);
}
