using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.Load.Systems;

/// <summary>Finds, runs and inspects the programs that are measured.</summary>
internal static class ServerProcess
{
    /// <summary>Finds the server at a path, which is the program itself or its folder.</summary>
    public static string Find(string path) => Path.GetFullPath(
        Array.Find([path, Path.Combine(path, "replication"), Path.Combine(path, "Replication.Cli.dll")], File.Exists)
            ?? throw new FormatException(
                $"'{path}' is not a program, or a folder with replication or Replication.Cli.dll."));

    /// <summary>Runs a program, which must succeed, and returns its output.</summary>
    public static async Task<string> RunAsync(string program, params string[] arguments)
    {
        ProgramResult result = await KvNodeProgram.RunAsync(arguments, TimeSpan.FromMinutes(3), program);
        return result.ExitCode == 0 ? result.Output
            : throw new InvalidOperationException($"{program} ended with code {result.ExitCode}: {result.Error}");
    }

    public static void Stop(Process process)
    {
        process.Kill();
        process.WaitForExit();
        process.Dispose();
    }

    public static long PeakMiB(int processId)
    {
        using Process process = Process.GetProcessById(processId);
        return process.PeakWorkingSet64 >> 20;
    }

    /// <summary>Gets the processor time that it has used.</summary>
    public static TimeSpan TimeOf(Process process)
    {
        process.Refresh();
        return process.TotalProcessorTime;
    }

    public static TimeSpan TimeOf(IEnumerable<Process> processes) => new(processes.Sum(each => TimeOf(each).Ticks));
}
