using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Replication.Cli.Commands;

/// <summary>Runs a program that must not outlast a lock. It shares this process's standard streams.</summary>
internal static class GuardedProcess
{
    private const int SigPipe = 13;

    private static readonly (PosixSignal Signal, int Number)[] Forwarded =
        [(PosixSignal.SIGHUP, 1), (PosixSignal.SIGINT, 2), (PosixSignal.SIGQUIT, 3), (PosixSignal.SIGTERM, 15)];

    /// <summary>Returns the program's exit code. Kills it and its descendants when the lock is lost.</summary>
    public static async Task<int> RunAsync(ProcessStartInfo start, CancellationToken lost)
    {
        using Process process = Start(start);
        PosixSignalRegistration[] signals = Array.ConvertAll(Forwarded, each =>
            PosixSignalRegistration.Create(each.Signal, context =>
            {
                // This process must keep renewing the lock for as long as the program runs.
                context.Cancel = true;
                if (!OperatingSystem.IsWindows() && !process.HasExited)
                {
                    _ = SendSignal(process.Id, each.Number);
                }
            }));
        try
        {
            await process.WaitForExitAsync(lost);
        }
        catch (OperationCanceledException)
        {
            // There is no grace period: the next holder may start at any moment.
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync(CancellationToken.None);
        }
        finally
        {
            Array.ForEach(signals, signal => signal.Dispose());
        }

        return process.ExitCode;
    }

    private static Process Start(ProcessStartInfo start)
    {
        if (!OperatingSystem.IsWindows())
        {
            // The program would inherit that .NET ignores SIGPIPE, and its pipelines might never end. A handler that
            // does nothing has the same effect here, but exec resets it.
            SetHandler(SigPipe, NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid"));

            // .NET would search the current directory before the PATH.
            start.ArgumentList.Insert(0, start.FileName);
            start.FileName = "/usr/bin/env";
        }

        try
        {
            return Process.Start(start)!;
        }
        catch (Exception e) when (e is Win32Exception or InvalidOperationException)
        {
            throw new NodeException(ExitCode.BadSetting,
                $"{e.Message.TrimEnd('.')}. Give a program and its arguments after --.", e);
        }
    }

    [DllImport("libc", EntryPoint = "kill")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int SendSignal(int processId, int signal);

    [DllImport("libc", EntryPoint = "signal")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern nint SetHandler(int signal, nint handler);
}
