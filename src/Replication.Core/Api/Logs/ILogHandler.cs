namespace Replication;

/// <summary>Handles the records of a consumer that <c>AddLogConsumer</c> hosts.</summary>
public interface ILogHandler
{
    /// <summary>Handles a record, which may have been delivered before. An exception causes a retry.</summary>
    /// <param name="record">The record.</param>
    /// <param name="cancellationToken">Fires when the host stops or another instance may be active.</param>
    ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken);
}
