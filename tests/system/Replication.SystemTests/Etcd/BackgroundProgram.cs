using System.Collections.Concurrent;
using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.SystemTests.Etcd;

/// <summary>A program that runs beside the test until it is disposed.</summary>
internal sealed class BackgroundProgram : IDisposable
{
    private readonly ConcurrentQueue<string?> _lines = new();
    private readonly Process _process;

    public BackgroundProgram(string program, params IEnumerable<string> arguments)
    {
        _process = Process.Start(new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = Path.GetTempPath(),
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        _process.OutputDataReceived += (_, line) => _lines.Enqueue(line.Data);
        _process.ErrorDataReceived += (_, line) => _lines.Enqueue(line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    /// <summary>Gets its output and errors so far.</summary>
    public string Output => string.Join('\n', _lines.OfType<string>());

    public Task PrintsAsync(string text) => Wait.PassesAsync(() =>
    {
        Assert.True(Output.Contains(text, StringComparison.Ordinal), $"'{text}' is missing from:\n{Output}");
        return Task.CompletedTask;
    });

    public void Interrupt() => PosixSignals.Send(_process.Id, PosixSignals.Interrupt);

    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit(Wait.Patience);
    }

    public void Dispose()
    {
        Kill();
        _process.Dispose();
    }
}
