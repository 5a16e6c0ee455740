using System.Diagnostics;

namespace MultiRegion;

/// <summary>Starts the <c>replication</c> tool, which is built next to this program.</summary>
internal static class ReplicationTool
{
    public static Process Start(params string[] arguments)
    {
        ProcessStartInfo start = new(
            Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet",
            [Path.Combine(AppContext.BaseDirectory, "Replication.Cli.dll"), .. arguments])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };

        // Settings meant for another cluster would override node.json.
        foreach (string name in start.Environment.Keys
            .Where(key => key.StartsWith("REPLICATION__", StringComparison.OrdinalIgnoreCase)).ToArray())
        {
            start.Environment.Remove(name);
        }

        return Process.Start(start)!;
    }

    public static async Task RunAsync(params string[] arguments)
    {
        using Process process = Start(arguments);
        await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
        {
            throw new IOException($"'replication {string.Join(' ', arguments)}' exited with {process.ExitCode}.");
        }
    }
}
