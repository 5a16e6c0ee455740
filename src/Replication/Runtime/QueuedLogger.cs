using Microsoft.Extensions.Logging;

namespace Replication.Runtime;

/// <summary>Calls the application's logger on a separate thread, so that one that blocks or throws cannot stall
/// heartbeats. Messages beyond the queue's capacity are dropped and counted. Thread-safe.</summary>
internal sealed partial class QueuedLogger(ILogger inner) : ILogger
{
    public const int Capacity = 16_384;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    // A message stays in the queue until it is written.
    private readonly Queue<Action> _messages = new();
    private bool _hasThread;
    private long _dropped;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        lock (_messages)
        {
            // The reason why a node stopped is logged once and must not be lost.
            if (_messages.Count >= Capacity && logLevel != LogLevel.Critical)
            {
                _dropped++;
                return;
            }

            _messages.Enqueue(() => inner.Log(logLevel, eventId, state, exception, formatter));
            Monitor.PulseAll(_messages);
            _hasThread = _hasThread || TryStartThread();
        }
    }

    /// <summary>Waits until the queued messages are written, for one second at most.</summary>
    public void Flush()
    {
        long end = Environment.TickCount64 + (long)Patience.TotalMilliseconds;
        lock (_messages)
        {
            while (_messages.Count > 0 && end - Environment.TickCount64 is > 0 and long left)
            {
                Monitor.Wait(_messages, (int)left);
            }
        }
    }

    [LoggerMessage(1020, LogLevel.Warning, "{Count} log messages were dropped because the logger is too slow.")]
    private static partial void MessagesDropped(ILogger logger, long count);

    private bool TryStartThread()
    {
        try
        {
            new Thread(Run) { IsBackground = true, Name = "replication logger" }.UnsafeStart();
            return true;
        }
        catch (OutOfMemoryException)
        {
            // The process has reached its thread limit. The next message tries again.
            return false;
        }
    }

    private void Run()
    {
        while (Next() is { } write)
        {
            try
            {
                write();
            }
            catch (Exception error)
            {
                // A broken logger cannot report its own failure, and must not end the process.
                System.Diagnostics.Trace.TraceError("A logger threw: {0}", error);
            }

            Written();
        }
    }

    // The thread ends when idle, so the logger needs no disposal.
    private Action? Next()
    {
        lock (_messages)
        {
            if (_messages.Count == 0)
            {
                Monitor.Wait(_messages, Patience);
            }

            _hasThread = _messages.TryPeek(out Action? write);
            return write;
        }
    }

    private void Written()
    {
        lock (_messages)
        {
            _messages.Dequeue();
            if (_messages.Count < Capacity / 2 && _dropped is > 0 and long dropped)
            {
                _dropped = 0;
                _messages.Enqueue(() => MessagesDropped(inner, dropped));
            }

            Monitor.PulseAll(_messages);
        }
    }
}
