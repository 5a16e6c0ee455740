using System.Diagnostics;
using System.Text.Json.Nodes;
using KvProcesses.Processes;

namespace Replication.ProcessTests.Commands;

/// <summary>Runs the replication tool as a process, and kills what a test leaves running.</summary>
public abstract class ToolTestBase : IDisposable
{
    private readonly TemporaryDirectory _directory = new("replication-tool");
    private readonly List<Process> _started = [];

    protected static string Assembly => ToolProgram.Location;

    protected string[] Connection { get; set; } = [];

    public void Dispose()
    {
        foreach (Process process in _started)
        {
            process.Kill(entireProcessTree: true);
            process.Dispose();
        }

        _directory.Dispose();
    }

    protected static async Task<string> NextLineAsync(Process process) =>
        await process.StandardOutput.ReadLineAsync().WaitAsync(Wait.Patience)
        ?? throw new InvalidOperationException(await process.StandardError.ReadToEndAsync());

    protected static async Task<int> ExitCodeAsync(Process process)
    {
        await process.WaitForExitAsync().WaitAsync(Wait.Patience);
        return process.ExitCode;
    }

    protected ReplicationClient Connect() => new(new() { Endpoints = { new($"http://{Connection[1]}") } });

    protected Process Start(params string[] arguments)
    {
        _started.Add(Process.Start(KvNodeProgram.Prepare([.. Connection, .. arguments], assembly: Assembly))!);
        return _started[^1];
    }

    protected async Task<JsonNode> JsonAsync(params string[] arguments) =>
        JsonNode.Parse(await SucceedAsync([.. arguments, "--json"]))!;

    protected static string[] Lines(string text) => text.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    protected string PathOf(string name) => Path.Combine(_directory.Path, name);

    // Returns the data directory.
    protected async Task<string> WithDevAsync(string[] options, Func<Task> test)
    {
        int port = FreePorts.TakeRange(3);
        using Process process = Process.Start(
            KvNodeProgram.Prepare(["dev", "--json", "--port", $"{port}", .. options], assembly: Assembly))!;
        try
        {
            Task<string> errors = process.StandardError.ReadToEndAsync();
            string? path = null;
            while (path is null)
            {
                string line = await process.StandardOutput.ReadLineAsync().WaitAsync(Wait.Patience)
                    ?? throw new InvalidOperationException(await errors);
                path = (string?)JsonNode.Parse(line)!["path"];
            }

            Assert.True(Directory.Exists(path));
            Connection = ["--endpoints", $"127.0.0.1:{port}"];
            await test();
            Connection = [];

            PosixSignals.Send(process.Id, PosixSignals.Terminate);
            await process.WaitForExitAsync().WaitAsync(Wait.Patience);
            Assert.True(process.ExitCode == 0, await errors);
            return path;
        }
        finally
        {
            process.Kill();
        }
    }

    protected Task<ProgramResult> RunAsync(params string[] arguments) =>
        KvNodeProgram.RunAsync([arguments[0], .. Connection, .. arguments[1..]], Wait.Patience, Assembly);

    protected async Task<string> SucceedAsync(params string[] arguments)
    {
        ProgramResult result = await RunAsync(arguments);
        Assert.True(result.ExitCode == 0, $"{result}");
        return result.Output;
    }

    protected async Task FailAsync(int code, string message, params string[] arguments)
    {
        ProgramResult result = await RunAsync(arguments);
        Assert.True(result.ExitCode == code && result.Error.Contains(message, StringComparison.Ordinal), $"{result}");
        Assert.Empty(result.Output);
    }
}
