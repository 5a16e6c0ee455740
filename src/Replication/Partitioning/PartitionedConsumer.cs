using Replication.Log;
using Replication.Log.Machine;

namespace Replication.Partitioning;

/// <summary>Delivers the records of a partitioned log at least once, in order within each partition. Thread-safe.
/// </summary>
/// <remarks>Each run is an instance, and the instances of a name share the partitions evenly. Each partition has its
/// own claim and position, as with a <see cref="LogConsumer"/>.</remarks>
public sealed class PartitionedConsumer
{
    private readonly PartitionedLog _log;
    private readonly LogConsumerOptions _options;

    internal PartitionedConsumer(PartitionedLog log, string name, LogConsumerOptions options)
    {
        log.CheckStart(options.Start);
        (_log, Name, _options) = (log, LogControl.CheckName(name), options.ValidatedCopy());
    }

    /// <summary>Gets the consumer's name.</summary>
    public string Name { get; }

    /// <summary>Runs an instance.</summary>
    /// <remarks>A partition that fails is logged and restarted, while the others continue. With
    /// <see cref="LogConsumerOptions.StopAtEnd"/>, its error is thrown once they have finished. With neither that nor
    /// a <see cref="LogConsumerOptions.Logger"/> it would go unnoticed, so it ends the run.</remarks>
    /// <param name="handler">Gets a partition and its next record. Calls for different partitions run concurrently.
    /// Its token fires when the partition is lost, or after the grace period of a stop or handover.</param>
    /// <param name="cancellationToken">Stops the run, which waits for the handlers, commits, releases its partitions
    /// and returns normally.</param>
    /// <inheritdoc cref="LogConsumer.RunAsync" path="/exception"/>
    public Task RunAsync(
        Func<int, LogRecord, CancellationToken, ValueTask> handler, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        LogConsumerOptions options = _options.ValidatedCopy();
        options.Instance ??= LogConsumer.NewInstanceName();
        return new ConsumerInstance(_log, Name, options, handler).RunAsync(cancellationToken);
    }
}
