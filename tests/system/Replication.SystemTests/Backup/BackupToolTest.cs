using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.SystemTests.Backup;

/// <summary>Runs the tool and its nodes as processes, in a temporary directory.</summary>
public abstract class BackupToolTest : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(15);

    private readonly TemporaryDirectory _directory = new("replication-backup");
    private readonly IReadOnlyList<int> _ports = FreePorts.Take(4);
    private readonly Guid _cluster = Guid.NewGuid();
    private readonly List<Process> _processes = [];

    protected Dictionary<string, string> Variables { get; } = new() { ["AWS_EC2_METADATA_DISABLED"] = "true" };

    public void Dispose()
    {
        foreach (Process process in _processes)
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }

        _directory.Dispose();
    }

    protected string PathOf(string name) => Path.Combine(_directory.Path, name);

    protected string Address(int node) => $"127.0.0.1:{_ports[node - 1]}";

    /// <summary>Gets the options that identify a node to init, run and backup restore.</summary>
    protected string Node(int node) =>
        $"--node-id {node} --cluster-id {_cluster} --data-directory node{node} --member {node}={Address(node)}";

    protected ReplicationClient Connect(int node) =>
        new(new() { Endpoints = { new($"http://{Address(node)}") }, CallTimeout = TimeSpan.FromMinutes(2) });

    protected Process Start(ProcessStartInfo start)
    {
        start.WorkingDirectory = _directory.Path;
        foreach (string name in start.Environment.Keys.Where(name => name is ['A', 'W', 'S', '_', ..]).ToArray())
        {
            start.Environment.Remove(name);
        }

        Variables.ToList().ForEach(variable => start.Environment[variable.Key] = variable.Value);
        _processes.Add(Process.Start(start)!);
        return _processes[^1];
    }

    protected async Task<Process> RunNodeAsync(int node, string options = "")
    {
        Process process = Start(Prepare($"run {Node(node)} --write-timeout 1min --read-timeout 1min {options}"));
        Task<string> errors = process.StandardError.ReadToEndAsync();
        return await process.StandardOutput.ReadLineAsync().WaitAsync(Patience) is null
            ? throw new InvalidOperationException(await errors)
            : process;
    }

    /// <summary>Runs the tool. Returns its output, or its error message if it is expected to fail.</summary>
    protected async Task<string> RunAsync(string arguments, int exitCode = 0, long heapLimit = 0) =>
        (await RunForBothAsync(arguments, exitCode, heapLimit))[exitCode == 0 ? 0 : 1];

    /// <summary>Runs the tool, which must succeed, and returns its standard error.</summary>
    protected async Task<string> NotesOfAsync(string arguments) => (await RunForBothAsync(arguments, 0, 0))[1];

    private async Task<string[]> RunForBothAsync(string arguments, int exitCode, long heapLimit)
    {
        ProcessStartInfo start = Prepare(arguments);
        start.Environment["DOTNET_GCHeapHardLimit"] = $"{heapLimit:x}";
        Process process = Start(start);
        string[] text = await Task.WhenAll(
            process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync()).WaitAsync(Patience);
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == exitCode, $"{arguments}: exit code {process.ExitCode}\n{text[0]}{text[1]}");
        return text;
    }

    private static ProcessStartInfo Prepare(string arguments) => KvNodeProgram.Prepare(
        arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries),
        assembly: ToolProgram.Location);
}
