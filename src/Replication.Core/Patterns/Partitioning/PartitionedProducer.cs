namespace Replication;

/// <summary>Appends to a partitioned log through one <see cref="LogProducer"/> per partition. Thread-safe.</summary>
/// <remarks>Records of one key keep the order of the calls. The partitions get equal shares of
/// <see cref="LogProducerOptions.MaxBufferedBytes"/>, so an unavailable one cannot use up the buffer of the others.
/// </remarks>
public sealed class PartitionedProducer : IAsyncDisposable
{
    private readonly PartitionedLog _log;
    private readonly LogProducer[] _producers;

    internal PartitionedProducer(PartitionedLog log, LogProducerOptions options)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.MaxBufferedBytes);
        LogProducerOptions share = new()
        {
            MaxBufferedBytes = Math.Max(1, options.MaxBufferedBytes / log.Partitions.Count),
            DeliveryTimeout = options.DeliveryTimeout,
            OnRecordFailed = options.OnRecordFailed,
            TimeProvider = options.TimeProvider,
        };
        _log = log;
        _producers = [.. log.Partitions.Select(partition => partition.CreateProducer(share))];
    }

    /// <summary>Appends a record. The result has its position in the key's partition.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<LogAppendResult> AppendAsync(
        string partitionKey, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        AppendAsync(partitionKey, new LogMessage(value), cancellationToken);

    /// <summary>Like <see cref="AppendAsync(string, ReadOnlyMemory{byte}, CancellationToken)"/>,
    /// but returns a rejected or unknown outcome.</summary>
    public ValueTask<LogAppendResult> TryAppendAsync(
        string partitionKey, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        TryAppendAsync(partitionKey, new LogMessage(value), cancellationToken);

    /// <inheritdoc cref="AppendAsync(string, ReadOnlyMemory{byte}, CancellationToken)"/>
    public ValueTask<LogAppendResult> AppendAsync(
        string partitionKey, LogMessage message, CancellationToken cancellationToken = default) =>
        _producers[_log.PartitionOf(partitionKey)]
            .AppendAsync(PartitionedLog.WithKey(partitionKey, message), cancellationToken);

    /// <summary>Like <see cref="AppendAsync(string, LogMessage, CancellationToken)"/>,
    /// but returns a rejected or unknown outcome.</summary>
    public ValueTask<LogAppendResult> TryAppendAsync(
        string partitionKey, LogMessage message, CancellationToken cancellationToken = default) =>
        _producers[_log.PartitionOf(partitionKey)]
            .TryAppendAsync(PartitionedLog.WithKey(partitionKey, message), cancellationToken);

    /// <summary>Buffers a record, and waits only for space. A failure is thrown by the next call for that partition,
    /// by <see cref="FlushAsync"/> or by disposal.</summary>
    public ValueTask EnqueueAsync(
        string partitionKey, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        EnqueueAsync(partitionKey, new LogMessage(value), cancellationToken);

    /// <inheritdoc cref="EnqueueAsync(string, ReadOnlyMemory{byte}, CancellationToken)"/>
    public ValueTask EnqueueAsync(
        string partitionKey, LogMessage message, CancellationToken cancellationToken = default) =>
        _producers[_log.PartitionOf(partitionKey)]
            .EnqueueAsync(PartitionedLog.WithKey(partitionKey, message), cancellationToken);

    /// <summary>Waits for all earlier records in all partitions, and throws if an enqueued one failed.</summary>
    public Task FlushAsync(CancellationToken cancellationToken = default) =>
        WaitForAllAsync(_producers.Select(producer => producer.FlushAsync(cancellationToken)));

    /// <summary>Sends the remaining records, and throws a failure that no call has reported.</summary>
    public ValueTask DisposeAsync() =>
        new(WaitForAllAsync(_producers.Select(producer => producer.DisposeAsync().AsTask())));

    // A partition may throw a failure only once, so the one exception must not hide that of another partition.
    private static async Task WaitForAllAsync(IEnumerable<Task> partitions)
    {
        Task all = Task.WhenAll(partitions);
        await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (all.Exception?.InnerExceptions is { Count: > 1 } errors
            && errors.OfType<WriteFailedException>().MinBy(error => error.IsSafeToRetry) is { } worst)
        {
            throw new WriteFailedException(worst.Outcome, worst.Reason)
            {
                Scope = string.Concat(
                    errors.Select(each => (each as WriteFailedException)?.Scope ?? $" {each.Message}")),
            };
        }

        await all.ConfigureAwait(false);
    }
}
