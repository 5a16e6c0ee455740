using System.Diagnostics;
using System.Globalization;

namespace KvProcesses.Processes;

/// <summary>A strace that is attached to a running node and changes its writes and flushes.</summary>
public sealed class Tracer : IDisposable
{
    /// <summary>The calls that flush.</summary>
    public const string Flushes = "fdatasync,fsync";

    /// <summary>The calls that write or flush.</summary>
    public const string WritesAndFlushes = $"pwrite64,{Flushes}";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);
    private readonly int _processId;
    private readonly Process _strace;
    private readonly string _trace;

    private Tracer(int node, int processId, Process strace, string trace)
    {
        Node = node;
        _processId = processId;
        _strace = strace;
        _trace = trace;
    }

    /// <summary>Gets the node.</summary>
    public int Node { get; }

    /// <summary>Gets how many calls were changed; known when it is detached.</summary>
    public int Hits => ChangedCalls().Count();

    /// <summary>Gets the most calls of one thread that were changed; known when it is detached.</summary>
    public int MaxHitsPerThread =>
        ChangedCalls().CountBy(line => line.Split(' ')[0]).Select(thread => thread.Value).DefaultIfEmpty().Max();

    /// <summary>Gets whether it holds every thread of the node, which must run.</summary>
    public bool IsAttached => Directory.GetDirectories($"/proc/{_processId}/task").All(IsTraced);

    /// <summary>Attaches.</summary>
    /// <param name="node">The node.</param>
    /// <param name="processId">Its process.</param>
    /// <param name="log">The file with what it prints; the calls are noted beside it.</param>
    /// <param name="calls">The calls, in strace's words.</param>
    /// <param name="change">What becomes of them, in strace's words.</param>
    /// <param name="paths">The files whose calls are changed; none for all.</param>
    /// <returns>The tracer; it may not hold every thread yet.</returns>
    /// <exception cref="InvalidOperationException">There is no strace.</exception>
    public static Tracer Attach(
        int node, int processId, string log, string calls, string change, params IEnumerable<string> paths)
    {
        string trace = $"{log}.strace";
        ProcessStartInfo start = new("strace",
            [
                "-f", "-qq", "-p", processId.ToString(CultureInfo.InvariantCulture), "-o", trace,
                "-e", $"trace={calls}", "-e", $"inject={calls}:{change}", .. paths.SelectMany(p => new[] { "-P", p }),
            ]);
        try
        {
            return new Tracer(node, processId, Process.Start(start)!, trace);
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            throw new InvalidOperationException($"strace can't be run: {e.Message}", e);
        }
    }

    /// <summary>Detaches; the node goes on.</summary>
    /// <returns>Completes when strace is gone.</returns>
    public async Task DetachAsync()
    {
        if (!_strace.HasExited)
        {
            PosixSignals.Send(_strace.Id, PosixSignals.Interrupt);
        }

        using CancellationTokenSource limit = new(Patience);
        try
        {
            await _strace.WaitForExitAsync(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // A thread that came or went while calls were delayed can keep it waiting; the node goes on without it.
            _strace.Kill();
            await _strace.WaitForExitAsync(CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _strace.Dispose();

    // Each line starts with the id of its thread.
    private IEnumerable<string> ChangedCalls() => File.Exists(_trace)
        ? File.ReadLines(_trace).Where(line => line.Contains("(INJECTED)", StringComparison.Ordinal)
            || line.Contains("(DELAYED)", StringComparison.Ordinal))
        : [];

    private static bool IsTraced(string thread)
    {
        try
        {
            return !File.ReadLines(Path.Combine(thread, "status")).Contains("TracerPid:\t0");
        }
        catch (IOException)
        {
            // It has just ended.
            return true;
        }
    }
}
