using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.SystemTests.Databases;

/// <summary>A child process with a temporary directory and a loopback port.</summary>
public abstract class DatabaseServer : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new("database");
    private Process? _process;
    private Task<string[]> _output = Task.FromResult<string[]>([]);

    public int Port { get; } = FreePorts.Take(1)[0];

    protected string Home => _directory.Path;

    protected abstract string[] Command { get; }

    protected abstract int StopSignal { get; }

    public Task StartAsync()
    {
        _process?.Dispose();
        _process = Process.Start(new ProcessStartInfo(Command[0], Command[1..])
        {
            WorkingDirectory = Home,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        _output = Task.WhenAll(_process.StandardOutput.ReadToEndAsync(), _process.StandardError.ReadToEndAsync());
        return UntilAsync(async () =>
            _process.HasExited ? throw new IOException(string.Concat(await _output)) : await IsReadyAsync());
    }

    public void Signal(int signal) => PosixSignals.Send(_process!.Id, signal);

    /// <summary>Sends SIGKILL to the server and its children. The output ends when the last of them is gone.</summary>
    public Task KillAsync()
    {
        _process!.Kill(entireProcessTree: true);
        return Task.WhenAll(_process.WaitForExitAsync(), _output);
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is { HasExited: false })
        {
            Signal(PosixSignals.Continue);
            Signal(StopSignal);
        }

        await _output;
        _process?.Dispose();
        _process = null;
        _directory.Dispose();
    }

    protected Task StopAsync(int signal)
    {
        Signal(signal);
        return Task.WhenAll(_process!.WaitForExitAsync(), _output);
    }

    protected abstract Task<bool> IsReadyAsync();
}
