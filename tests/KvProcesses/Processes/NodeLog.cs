using System.Text;
using Replication.TestSupport;

namespace KvProcesses.Processes;

/// <summary>Everything that a node printed, in a file and, its end, in memory. Callable from any thread.</summary>
public sealed class NodeLog : IDisposable
{
    private const int RecentLinesMax = 200;
    private readonly Lock _gate = new();
    private readonly StreamWriter _writer;
    private readonly Queue<string> _recent = new();

    internal NodeLog(string path)
    {
        Path = path;
        FileStream stream = new(path, FileMode.Append, FileAccess.Write, FileShare.ReadWrite);
        _writer = new StreamWriter(stream, new UTF8Encoding(false)) { AutoFlush = true };
    }

    /// <summary>Gets the file.</summary>
    public string Path { get; }

    /// <summary>Gets the last lines.</summary>
    /// <param name="count">How many at most.</param>
    /// <returns>The lines, oldest first.</returns>
    public IReadOnlyList<string> Recent(int count)
    {
        lock (_gate)
        {
            return [.. _recent.Skip(Math.Max(0, _recent.Count - count))];
        }
    }

    /// <summary>Waits for a recent line that contains a text. A node logs in the background, so a line can arrive
    /// after its event has become visible.</summary>
    /// <exception cref="TimeoutException">No such line arrived in time.</exception>
    public Task WaitForAsync(string text) => Wait.UntilAsync(
        () => Recent(RecentLinesMax).Any(line => line.Contains(text, StringComparison.Ordinal)),
        () => string.Join('\n', Recent(RecentLinesMax)), $"'{text}' is logged");

    internal void Add(string line)
    {
        lock (_gate)
        {
            _writer.WriteLine(line);
            _recent.Enqueue(line);
            if (_recent.Count > RecentLinesMax)
            {
                _recent.Dequeue();
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _writer.Dispose();
        }
    }
}
