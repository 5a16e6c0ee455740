using Replication.Patterns.Partitioning;

namespace Replication;

/// <summary>A log whose records are spread over partitions by a partition key. Thread-safe.</summary>
/// <remarks>Records with the same key keep their order. There is no order across partitions. A call fails if a
/// partition that it needs is unavailable.</remarks>
public sealed class PartitionedLog
{
    /// <summary>The header in which a record keeps its partition key.</summary>
    public const string KeyHeader = "partition-key";

    internal PartitionedLog(string name, IReadOnlyList<IReplicatedLog> partitions) =>
        (Name, Partitions) = (name, partitions);

    /// <summary>Gets the name of the log.</summary>
    public string Name { get; }

    /// <summary>Gets the partitions. Each is a full log with its own positions.</summary>
    public IReadOnlyList<IReplicatedLog> Partitions { get; }

    /// <summary>Gets whether this is a log without partitions, as a helper sees it.</summary>
    internal bool IsOrdinary => Partitions[0].Name == Name;

    /// <summary>Gets the partition of a key, from 0, as <see cref="PartitionKey"/> describes.</summary>
    /// <exception cref="ArgumentException">The key is empty.</exception>
    public int PartitionOf(string partitionKey)
    {
        ArgumentException.ThrowIfNullOrEmpty(partitionKey);
        return PartitionKey.PartitionOf(partitionKey, Partitions.Count);
    }

    /// <summary>Gets the partition that has the records of a key.</summary>
    public IReplicatedLog PartitionFor(string partitionKey) => Partitions[PartitionOf(partitionKey)];

    /// <summary>Gets a view whose writes use a durability level.</summary>
    public PartitionedLog WithDurability(WriteDurability durability) =>
        new(Name, [.. Partitions.Select(partition => partition.WithDurability(durability))]);

    /// <summary>Appends a record to the partition of a key. The result has its position there.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<LogAppendResult> AppendAsync(
        string partitionKey, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        TryAppendAsync(partitionKey, value, cancellationToken).OrThrow();

    /// <summary>Like <see cref="AppendAsync(string, ReadOnlyMemory{byte}, CancellationToken)"/>,
    /// but returns a rejected or unknown outcome.</summary>
    public ValueTask<LogAppendResult> TryAppendAsync(
        string partitionKey, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        TryAppendAsync(partitionKey, new LogMessage(value), cancellationToken);

    /// <summary>Appends a record with headers to the partition of a key.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<LogAppendResult> AppendAsync(
        string partitionKey, LogMessage message, CancellationToken cancellationToken = default) =>
        TryAppendAsync(partitionKey, message, cancellationToken).OrThrow();

    /// <summary>Like <see cref="AppendAsync(string, LogMessage, CancellationToken)"/>,
    /// but returns a rejected or unknown outcome.</summary>
    public ValueTask<LogAppendResult> TryAppendAsync(
        string partitionKey, LogMessage message, CancellationToken cancellationToken = default) =>
        TryAppendBatchAsync(partitionKey, [message], default, cancellationToken);

    /// <summary>Appends records of one key, all or none. The condition refers to that key's partition.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<LogAppendResult> AppendBatchAsync(
        string partitionKey, IReadOnlyList<LogMessage> records, LogAppendCondition condition = default,
        CancellationToken cancellationToken = default) =>
        TryAppendBatchAsync(partitionKey, records, condition, cancellationToken).OrThrowUnlessConditionFailed();

    /// <summary>Like <see cref="AppendBatchAsync"/>,
    /// but returns a rejected or unknown outcome.</summary>
    public ValueTask<LogAppendResult> TryAppendBatchAsync(
        string partitionKey, IReadOnlyList<LogMessage> records, LogAppendCondition condition = default,
        CancellationToken cancellationToken = default) =>
        PartitionFor(partitionKey).TryAppendBatchAsync(
            [.. records.Select(record => WithKey(partitionKey, record))], condition, default, cancellationToken);

    /// <summary>Finds the position before the beginning, the end or a time, in every partition.</summary>
    /// <exception cref="ArgumentException">The start is a record's number, which applies to one partition.</exception>
    public async Task<PartitionedPosition> SeekAsync(
        LogStart start, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        CheckStart(start);
        return PartitionedPosition.OfLog(
            Name, await PartitionCalls.EachAsync(Partitions, FindAsync, cancellationToken).ConfigureAwait(false));

        // The cursor before a first record names no history, so it would also fit a log that was created again.
        async ValueTask<LogCursor> FindAsync(IReplicatedLog log, CancellationToken stop) =>
            await log.SeekAsync(start, consistency, stop).ConfigureAwait(false) is { Position: > 0 } cursor
                ? cursor
                : new((await log.GetInfoAsync(consistency, stop).ConfigureAwait(false)).HistoryId, 0, default);
    }

    /// <summary>Reads each partition to its current end, after a position or from the oldest records.</summary>
    /// <exception cref="QuorumUnavailableException">A partition is down. Resume after the last position.</exception>
    /// <exception cref="LogTrimmedException">The next record of a partition was trimmed.</exception>
    /// <exception cref="KeyValueStoreException">The position was lost, or belongs to another log.</exception>
    public IAsyncEnumerable<PartitionedRecord> ReadAsync(
        PartitionedPosition? after = null, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        new PartitionReader(this, consistency, follows: false).RunAsync(after, cancellationToken);

    /// <summary>Reads after a position or from the oldest records, and follows new ones until canceled.</summary>
    /// <inheritdoc cref="ReadAsync" path="/exception"/>
    public IAsyncEnumerable<PartitionedRecord> SubscribeAsync(
        PartitionedPosition? after = null, CancellationToken cancellationToken = default) =>
        new PartitionReader(this, ReadConsistency.ConsistentPrefix, follows: true).RunAsync(after, cancellationToken);

    /// <summary>Gets the bounds, size, retention and consumers of each partition, in order.</summary>
    public async Task<IReadOnlyList<LogInfo>> GetInfoAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        await PartitionCalls
            .EachAsync(Partitions, (log, stop) => log.GetInfoAsync(consistency, stop), cancellationToken)
            .ConfigureAwait(false);

    /// <summary>Replaces the retention policy of every partition. Its sizes apply to each one.</summary>
    /// <exception cref="WriteFailedException">Some partitions may be unchanged. Repeat the call.</exception>
    public Task SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken = default) =>
        Parallel.ForEachAsync(Partitions, cancellationToken, (log, stop) => log.SetRetentionAsync(retention, stop));

    /// <summary>Moves a consumer to the beginning, the end or a time, in every partition that has it.</summary>
    /// <returns>False if there is no such consumer.</returns>
    /// <inheritdoc cref="SetRetentionAsync" path="/exception"/>
    public Task<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken = default)
    {
        CheckStart(start);
        return ChangeAsync((log, stop) => log.ResetConsumerAsync(name, start, stop), cancellationToken);
    }

    /// <summary>Deletes a consumer in every partition.</summary>
    /// <returns>False if there is no such consumer.</returns>
    /// <inheritdoc cref="SetRetentionAsync" path="/exception"/>
    public Task<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken = default) =>
        ChangeAsync((log, stop) => log.DeleteConsumerAsync(name, stop), cancellationToken);

    /// <summary>Creates a producer, which batches appends and retries them without duplicates.</summary>
    public PartitionedProducer CreateProducer(LogProducerOptions? options = null) => new(this, options ?? new());

    /// <summary>Creates a named consumer, whose running instances share the partitions.</summary>
    public PartitionedConsumer CreateConsumer(string name, LogConsumerOptions? options = null) =>
        new(this, name, options ?? new());

    /// <summary>Presents an ordinary log as a single partition.</summary>
    internal static PartitionedLog Of(IReplicatedLog log) => new(log.Name, [log]);

    internal static async Task<PartitionedLog> OpenAsync(
        string name, Task<int?> count, Func<string, IReplicatedLog> open) =>
        new(name, await PartitionCalls.OpenAsync(name, count, open).ConfigureAwait(false));

    // An import into another number of partitions needs the key.
    internal static LogMessage WithKey(string partitionKey, LogMessage message)
    {
        Dictionary<string, string> headers = message.Headers is null ? [] : new(message.Headers);
        headers[KeyHeader] = partitionKey;
        return message with { Headers = headers };
    }

    internal void CheckStart(LogStart start)
    {
        if (start.Position > 1 && Partitions.Count > 1)
        {
            throw new ArgumentException(
                $"Each partition of log '{Name}' has its own position {start.Position}. Choose one partition, or use "
                + "the start, the end or a time.");
        }
    }

    private async Task<bool> ChangeAsync(
        Func<IReplicatedLog, CancellationToken, ValueTask<bool>> change, CancellationToken cancellationToken) =>
        (await PartitionCalls.EachAsync(Partitions, change, cancellationToken).ConfigureAwait(false)).Contains(true);
}
