using System.Collections.Concurrent;
using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.SystemTests;

/// <summary>Runs the replication tool and other servers in a temporary directory, and kills them at the end.</summary>
internal sealed class ToolProcesses : IAsyncDisposable
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(90);

    private readonly TemporaryDirectory _directory = new("replication-tool");
    private readonly ConcurrentQueue<Process> _processes = new();

    /// <summary>Gets variables for the processes that start from now on.</summary>
    public Dictionary<string, string> Environment { get; } = [];

    /// <summary>Gets or sets the program that runs commands and servers from now on.</summary>
    public string Program { get; set; } = ToolProgram.Location;

    public string PathOf(string name) => Path.Combine(_directory.Path, name);

    public void Write(string name, string text) => File.WriteAllText(PathOf(name), text);

    public Process Start(ProcessStartInfo start)
    {
        start.WorkingDirectory = _directory.Path;
        foreach ((string name, string value) in Environment)
        {
            start.Environment[name] = value;
        }

        Process process = Process.Start(start)!;
        _processes.Enqueue(process);
        return process;
    }

    /// <summary>Runs a command to its end, and returns its output. Spaces separate the arguments.</summary>
    public async Task<string> RunAsync(string arguments, int exitCode = 0)
    {
        Process process = StartTool(arguments);
        string[] text = await Task.WhenAll(
            process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync()).WaitAsync(Patience);
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == exitCode, $"{arguments}: exit code {process.ExitCode}. {text[1]}");
        return text[0];
    }

    /// <summary>Starts a server, and waits for its ready line.</summary>
    public async Task<Process> ServeAsync(string arguments)
    {
        Process process = StartTool(arguments);
        Task<string> errors = process.StandardError.ReadToEndAsync();
        while (await process.StandardOutput.ReadLineAsync().WaitAsync(Patience) is { } line)
        {
            if (line.Contains("\"ready\"", StringComparison.Ordinal))
            {
                return process;
            }
        }

        throw new InvalidOperationException($"{arguments}: {await errors}");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Process process in _processes)
        {
            process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }

        _directory.Dispose();
    }

    public Process StartTool(string arguments) =>
        Start(KvNodeProgram.Prepare(arguments.Split(' '), assembly: Program));
}
