using System.Diagnostics;

namespace Replication.Cli.Output;

/// <summary>Shows progress on standard error: in place on a terminal, and otherwise as a line every 2 s.</summary>
internal sealed class ProgressLine<T>(Func<T, string> describe) : IProgress<T>, IDisposable
{
    private readonly TimeSpan _interval = TimeSpan.FromMilliseconds(Console.IsErrorRedirected ? 2000 : 250);
    private long _shownAt = Stopwatch.GetTimestamp();
    private int _width;

    public T? Latest { get; private set; }

    public void Report(T value)
    {
        Latest = value;
        if (Stopwatch.GetElapsedTime(_shownAt) < _interval)
        {
            return;
        }

        _shownAt = Stopwatch.GetTimestamp();
        string text = describe(value).PadRight(_width);
        _width = Console.IsErrorRedirected ? 0 : text.Length;
        Console.Error.Write(text + (Console.IsErrorRedirected ? Environment.NewLine : "\r"));
    }

    public void Clear()
    {
        if (_width > 0)
        {
            Console.Error.Write(new string(' ', _width) + "\r");
            _width = 0;
        }
    }

    public void Dispose() => Clear();
}
