using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Replication.Runtime;

namespace Replication.Grpc;

/// <summary>Gives the transport and its HTTP server loggers that cannot block a socket thread.</summary>
internal sealed class QueuedLoggerFactory(ILoggerFactory inner) : ILoggerFactory
{
    private readonly ConcurrentDictionary<string, QueuedLogger> _loggers = new(StringComparer.Ordinal);

    public ILogger CreateLogger(string categoryName) =>
        _loggers.GetOrAdd(categoryName, name => new QueuedLogger(inner.CreateLogger(name)));

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    /// <summary>Waits briefly for queued messages. The application's factory is not disposed.</summary>
    public void Dispose()
    {
        foreach (QueuedLogger logger in _loggers.Values)
        {
            logger.Flush();
        }
    }
}
