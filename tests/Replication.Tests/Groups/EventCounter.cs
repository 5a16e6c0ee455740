using Microsoft.Extensions.Logging;

namespace Replication.Tests.Groups;

/// <summary>Counts log lines by their event.</summary>
internal sealed class EventCounter : ILogger
{
    private readonly List<int> _ids = [];

    public int CountOf(int id) => _ids.Count(seen => seen == id);

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) => _ids.Add(eventId.Id);
}
