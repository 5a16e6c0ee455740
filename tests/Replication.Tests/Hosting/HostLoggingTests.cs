using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Replication.Runtime;

namespace Replication.Tests.Hosting;

public sealed class HostLoggingTests
{
    private readonly ConcurrentQueue<string> _lines = new();

    [Fact]
    public async Task A_blocked_logger_blocks_no_caller_and_dropped_messages_are_counted()
    {
        using Gate gate = new();
        QueuedLogger logger = new(new CallbackLogger(line =>
        {
            gate.Pass();
            _lines.Enqueue(line);
        }));
        string[] lines = [.. Enumerable.Range(0, QueuedLogger.Capacity + 7).Select(i => $"line {i}")];

        await Task.Run(() => Array.ForEach(lines, line => Write(logger, line))).WaitAsync(Wait.Patience);
        gate.Dispose();

        await Wait.UntilAsync(() => _lines.Count > QueuedLogger.Capacity);
        Assert.Equal([.. lines[..^7], "7 log messages were dropped because the logger is too slow."], _lines);
    }

    [Fact]
    public async Task A_logger_that_throws_still_gets_the_next_message()
    {
        QueuedLogger logger = new(new CallbackLogger(
            line => _lines.Enqueue(line == "first" ? throw new IOException("The log file is full.") : line)));

        Write(logger, "first");
        Write(logger, "second");

        await Wait.UntilAsync(() => !_lines.IsEmpty);
        Assert.Equal(["second"], _lines);
    }

    [Theory]
    [InlineData(100, 0)]
    [InlineData(500, 2)]
    [InlineData(int.MaxValue, 2)]
    public void A_starved_thread_pool_is_reported_once_a_minute(int freeThreadEveryMs, int warnings)
    {
        FakeTimeProvider time = new();
        Queue<IThreadPoolWorkItem> pool = new();
        ThreadPoolWatch watch = new(new CallbackLogger(_lines.Enqueue), time, pool.Enqueue);

        for (int now = 0; now < 90_000; now += 100)
        {
            time.Advance(TimeSpan.FromMilliseconds(100));
            watch.Check();
            if (now % freeThreadEveryMs == 0 && pool.TryDequeue(out IThreadPoolWorkItem? probe))
            {
                probe.Execute();
            }
        }

        Assert.Equal(warnings, _lines.Count);
        Assert.All(_lines, line => Assert.StartsWith("Thread pool starvation", line, StringComparison.Ordinal));
    }

    private static void Write(QueuedLogger logger, string line) =>
        logger.Log(LogLevel.Information, default, line, null, (text, _) => text);

    private sealed class CallbackLogger(Action<string> write) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => write(formatter(state, exception));
    }
}
