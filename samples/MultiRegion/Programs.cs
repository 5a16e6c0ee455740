using System.Diagnostics;

namespace MultiRegion;

/// <summary>Starts the order service and the <c>replication</c> tool, which are built next to this program.</summary>
internal static class Programs
{
    public const string Service = "WebService.dll";
    public const string Tool = "Replication.Cli.dll";

    /// <summary>Starts a program. The caller reads its standard output.</summary>
    public static Process Start(string assembly, string directory, params string[] arguments)
    {
        ProcessStartInfo start = new(
            Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet",
            [Path.Combine(AppContext.BaseDirectory, assembly), .. arguments])
        {
            WorkingDirectory = directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };

        // Settings meant for another cluster would override the files.
        foreach (string name in start.Environment.Keys
            .Where(key => key.StartsWith("REPLICATION__", StringComparison.OrdinalIgnoreCase)).ToArray())
        {
            start.Environment.Remove(name);
        }

        return Process.Start(start)!;
    }

    /// <summary>Runs a command of the tool, and returns its output.</summary>
    public static async Task<string> RunToolAsync(string directory, string command, CancellationToken token)
    {
        using Process process = Start(Tool, directory, command.Split(' '));
        try
        {
            string output = await process.StandardOutput.ReadToEndAsync(token);
            await process.WaitForExitAsync(token);
            return process.ExitCode == 0
                ? output
                : throw new InvalidOperationException(
                    $"'replication {command}' exited with {process.ExitCode}. {output}");
        }
        finally
        {
            process.Kill();
        }
    }
}
