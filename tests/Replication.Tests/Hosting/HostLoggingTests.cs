using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Replication.Hosting;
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
    [InlineData(100, 0, 0)]
    [InlineData(500, 0, 2)]
    [InlineData(int.MaxValue, 0, 2)]
    [InlineData(500, 90_000, 0)]
    [InlineData(500, 40_000, 1)]
    [InlineData(int.MaxValue, 5_000, 2)]
    public void A_starved_thread_pool_is_reported_once_a_minute_unless_it_compiles_code(
        int freeThreadEveryMs, int compilesForMs, int warnings)
    {
        FakeTimeProvider time = new();
        Queue<IThreadPoolWorkItem> pool = new();
        int now = 0;
        ThreadPoolWatch watch = new(
            new CallbackLogger(_lines.Enqueue), time, pool.Enqueue,
            () => TimeSpan.FromMilliseconds(Math.Min(now, compilesForMs)));

        for (; now < 90_000; now += 100)
        {
            time.Advance(TimeSpan.FromMilliseconds(100));
            watch.Check();
            if (now % freeThreadEveryMs == 0 && pool.TryDequeue(out IThreadPoolWorkItem? probe))
            {
                probe.Execute();
            }
        }

        Assert.Equal(warnings, _lines.Count);
        Assert.All(_lines, line => Assert.Matches("^Thread pool starvation.* CPU time.*If it repeats.*Task", line));
    }

    [Fact]
    public async Task A_start_and_a_handover_are_logged_without_placeholder_numbers()
    {
        await using TestCluster cluster = new(TestCluster.InMemory(3)) { Loggers = new CallbackLogger(_lines.Enqueue) };
        await cluster.StartAllAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        string node = $"Group {TestCluster.Store}: node {leader.NodeId}";

        await cluster.StopNodeAsync(leader);

        await UntilAsync(() => _lines.Any(line => Regex.IsMatch(line, $@"^{node} stepped down .* term \d+\.$")));
        Assert.Contains(_lines, line => Regex.IsMatch(line, $"^{node} opened its replica in term 0, with 0 entries"));
    }

    private static void Write(QueuedLogger logger, string line) =>
        logger.Log(LogLevel.Information, default, line, null, (text, _) => text);

    private sealed class CallbackLogger(Action<string> write) : ILogger, ILoggerFactory
    {
        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => write(formatter(state, exception));
    }
}
