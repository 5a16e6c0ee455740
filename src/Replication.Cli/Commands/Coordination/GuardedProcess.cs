using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Replication.Cli.Commands;

/// <summary>Runs a program that must not outlast a lock. It shares this process's standard streams.</summary>
internal static class GuardedProcess
{
    private const int SigKill = 9;
    private const int SigPipe = 13;
    private const int SignaledExitBase = 128;

    private static readonly TimeSpan ReapInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan OrphanInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan KillInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>Returns the program's exit code, once its orphans have ended too. Kills it and its descendants when
    /// the lock is lost.</summary>
    public static async Task<int> RunAsync(
        ProcessStartInfo start, Orphans? orphans, CancellationToken signaled, CancellationToken lost)
    {
        using Process process = new() { StartInfo = start };
        using SignalForwarder signals = new(signaled);
        Start(process);
        signals.Attach(process);
        try
        {
            Task exit = process.WaitForExitAsync(lost);
            while (await Task.WhenAny(exit, Task.Delay(ReapInterval, CancellationToken.None)) != exit)
            {
                orphans?.Collect(process.Id);
            }

            await exit;
            bool hungUp = process.ExitCode == SignaledExitBase + SignalForwarder.SigHup;
            await WaitForOrphansAsync(orphans, () => hungUp || signals.IsStopping, lost);
        }
        catch (OperationCanceledException)
        {
            // There is no grace period: the next holder may start at any moment.
            await KillAsync(process, orphans);
        }

        return process.ExitCode;
    }

    // Each process gets SIGTERM only after its parent has ended, so a parent can stop its workers in its own way.
    private static async Task WaitForOrphansAsync(Orphans? orphans, Func<bool> isStopping, CancellationToken lost)
    {
        const int QuietRounds = 5;
        HashSet<int> signaled = [];
        for (long round = 0; orphans?.Collect(program: null) is [_, ..] running; round++)
        {
            signaled.IntersectWith(running);
            foreach (int id in running.Where(id => isStopping() && signaled.Add(id)))
            {
                _ = SignalForwarder.Send(id, SignalForwarder.SigTerm);
            }

            if (round == QuietRounds)
            {
                await Console.Error.WriteLineAsync(
                    $"The program has ended. The lock is held until its children end: {string.Join(", ", running)}. "
                    + "If they are meant to outlive it, use --ignore-children.",
                    CancellationToken.None);
            }

            await Task.Delay(OrphanInterval, lost);
        }
    }

    private static async Task KillAsync(Process process, Orphans? orphans)
    {
        orphans?.Collect(process.Id).ForEach(id => _ = SignalForwarder.Send(id, SigKill));
        process.Kill(entireProcessTree: true);
        await process.WaitForExitAsync();

        // Each round makes orphans of the next generation. Another user's processes cannot be killed.
        while (orphans?.Collect(program: null).FindAll(id => SignalForwarder.Send(id, SigKill) == 0) is [_, ..])
        {
            await Task.Delay(KillInterval);
        }
    }

    private static void Start(Process process)
    {
        if (!OperatingSystem.IsWindows())
        {
            // The program would inherit that .NET ignores SIGPIPE, and its pipelines might never end. A handler that
            // does nothing has the same effect here, but exec resets it.
            SetHandler(SigPipe, NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid"));

            // .NET would search the current directory before the PATH.
            process.StartInfo.ArgumentList.Insert(0, process.StartInfo.FileName);
            process.StartInfo.FileName = "/usr/bin/env";
        }

        // On Windows this would also kill the children that are meant to outlive the program.
        if (OperatingSystem.IsLinux())
        {
            process.StartInfo.KillOnParentExit = true;
        }

        try
        {
            process.Start();
        }
        catch (Exception e) when (e is Win32Exception or InvalidOperationException)
        {
            throw new NodeException(ExitCode.BadSetting,
                $"{e.Message.TrimEnd('.')}. Give a program and its arguments after --.", e);
        }
    }

    [DllImport("libc", EntryPoint = "signal")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern nint SetHandler(int signal, nint handler);
}
