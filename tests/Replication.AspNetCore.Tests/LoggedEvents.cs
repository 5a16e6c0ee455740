using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Replication.AspNetCore.Tests;

/// <summary>Keeps what applications log.</summary>
internal sealed class LoggedEvents : ILoggerProvider, ILogger
{
    private readonly ConcurrentQueue<(int Id, LogLevel Level, string Text)> _events = [];

    public (int Id, string Text)[] Problems =>
        [.. _events.Where(entry => entry.Level >= LogLevel.Warning).Select(entry => (entry.Id, entry.Text))];

    public string[] Errors =>
        [.. _events.Where(entry => entry.Level >= LogLevel.Error).Select(entry => $"{entry.Id}: {entry.Text}")];

    public string[] With(int id) => [.. _events.Where(entry => entry.Id == id).Select(entry => entry.Text)];

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) =>
        _events.Enqueue((eventId.Id, logLevel, formatter(state, exception)));

    public void Dispose()
    {
    }
}
