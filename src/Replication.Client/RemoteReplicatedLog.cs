using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;
using Replication.Invoking;
using Replication.Log.Producing.Shell;
using Replication.Primitives;

namespace Replication;

/// <summary>A replicated log, reached over gRPC. Thread-safe.</summary>
/// <remarks>Calls fail over and are retried like those of <see cref="RemoteKeyValueStore"/>.</remarks>
public sealed class RemoteReplicatedLog : IReplicatedLog, IOwnedLog
{
    private readonly RemoteCaller _caller;
    private readonly LogCalls _calls;
    private readonly DurabilityLevel? _durability;
    private readonly Grpc.Api.V1.CopyRule? _acknowledgement;
    private readonly string _link;
    private readonly ProducerSet _producers;

    internal RemoteReplicatedLog(
        string name, RemoteCaller caller, ProducerSet producers, WriteDurability durability = default)
    {
        _producers = producers;
        (Name, _caller, _link) = (name, caller, durability.Link ?? "");
        (_calls, _durability) = (new(name, caller, durability), durability.ToApi());
        _acknowledgement = durability.Link is null ? durability.Rule.ToApi() : null;
    }

    /// <summary>Gets the name of the group.</summary>
    public string Name { get; }

    ProducerSet IOwnedLog.Producers => _producers;

    /// <summary>Gets a view whose writes are acknowledged only when their copies also satisfy a rule.</summary>
    public RemoteReplicatedLog WithAcknowledgement(CopyRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        return WithDurability(new WriteDurability(rule));
    }

    /// <inheritdoc cref="IReplicatedLog.WithDurability"/>
    public RemoteReplicatedLog WithDurability(WriteDurability durability) => new(Name, _caller, _producers, durability);

    IReplicatedLog IReplicatedLog.WithDurability(WriteDurability durability) => WithDurability(durability);

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> record, RequestId request = default, CancellationToken cancellationToken = default)
    {
        // The node checks its own limit, but would not receive a message this large.
        if (record.Length > LogArguments.RecordBytesMax)
        {
            throw new ArgumentOutOfRangeException(
                nameof(record),
                $"The record has {record.Length} bytes; {SizeLimits.OfValue("record", record.Length, limit: null)}");
        }

        Memory<byte> copy = PooledBuffer.Rent(record.Length);
        record.CopyTo(copy);
        LogAppendRequest message = new()
        {
            Group = Name,
            Value = ApiConversions.Wrap(copy),
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement,
            GeoLink = _link,
            Fallback = _durability?.Fallback,
        };
        return _calls.WriteAsync(LogMethods.Append, message, copy, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        new RemoteLogReader(Name, _caller, ReaderPosition.At(from)).ReadAsync(consistency, cancellationToken);

    /// <inheritdoc/>
    /// <remarks>The subscription resumes on another node without gaps or duplicates. Once a node has responded, it
    /// waits out an outage of any length.</remarks>
    /// <exception cref="QuorumUnavailableException">No node responded at the start, or the client was disposed.
    /// </exception>
    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken = default) =>
        new RemoteLogReader(Name, _caller, ReaderPosition.At(from)).SubscribeAsync(cancellationToken);

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        new RemoteLogReader(Name, _caller, ReaderPosition.After(cursor)).ReadAsync(consistency, cancellationToken);

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(
        LogCursor cursor, CancellationToken cancellationToken = default) =>
        new RemoteLogReader(Name, _caller, ReaderPosition.After(cursor)).SubscribeAsync(cancellationToken);

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TryTrimAsync(
        long before, RequestId request = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(before, 1);
        LogTrimRequest message = new()
        {
            Group = Name,
            Before = before,
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement,
            GeoLink = _link,
            Fallback = _durability?.Fallback,
        };
        return _calls.WriteAsync(LogMethods.Trim, message, pooled: default, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TryAppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition = default, RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        (int bytes, _) = LogArguments.CheckBatch(records, condition, maxRecordBytes: null);
        LogAppendBatchRequest message = new()
        {
            Group = Name,
            Records = { Capacity = records.Count },
            Request = request.ToApi(),
            Durability = _durability,
            Chained = condition.IsChained,
        };
        if (condition.ExpectedPosition is long position)
        {
            message.ExpectedPosition = position;
        }

        if (condition.ExpectedHistoryId is long historyId)
        {
            message.ExpectedHistoryId = historyId;
        }

        // The caller may reuse its buffers before the request is serialized.
        Memory<byte> copies = PooledBuffer.Rent(bytes);
        for (int i = 0, at = 0; i < records.Count; i++)
        {
            LogMessage record = records[i];
            Memory<byte> copy = copies.Slice(at, record.Value.Length);
            record.Value.CopyTo(copy);
            message.Records.Add(record.ToApi(copy));
            at += copy.Length;
        }

        return _calls.WriteAsync(LogMethods.AppendBatch, message, copies, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask<LogInfo> GetInfoAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        LogInfoRequest request = new() { Group = Name, Level = ReadConversions.BasicLevelOf(consistency) };
        if (consistency.Level == Replication.ReadLevel.BoundedStaleness)
        {
            request.MaxStalenessMs = consistency.MaxStaleness.TotalMilliseconds;
        }

        return (await _calls.ReadAsync(LogMethods.GetInfo, request, consistency, default, cancellationToken)
            .ConfigureAwait(false)).ToLog();
    }

    /// <inheritdoc/>
    public async ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        LogSeekRequest request =
            new() { Group = Name, Start = start.ToApi(), Level = ReadConversions.BasicLevelOf(consistency) };
        if (consistency.Level == Replication.ReadLevel.BoundedStaleness)
        {
            request.MaxStalenessMs = consistency.MaxStaleness.TotalMilliseconds;
        }

        return (await _calls.ReadAsync(LogMethods.Seek, request, consistency, start, cancellationToken)
            .ConfigureAwait(false)).ToLog();
    }

    /// <inheritdoc/>
    public async ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken = default)
    {
        LogArguments.CheckRetention(retention);
        LogSetRetentionRequest request =
            new() { Group = Name, Retention = retention.ToApi(), Durability = _durability };
        await _calls.ControlAsync(LogMethods.SetRetention, request, default, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start = default,
        CancellationToken cancellationToken = default)
    {
        LogClaimRequest request = new()
        {
            Group = Name,
            Consumer = LogArguments.CheckName(name),
            Instance = LogArguments.CheckInstance(instance),
            TimeoutMs = LogArguments.CheckTimeout(timeout),
            Start = start.ToApi(),
            Durability = _durability,
        };
        return (await _calls
            .ControlAsync(LogMethods.ClaimConsumer, request, start, cancellationToken)
            .ConfigureAwait(false)).Claim?.ToLog();
    }

    /// <inheritdoc/>
    public async ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release = false, CancellationToken cancellationToken = default)
    {
        LogArguments.CheckCommit(claim, cursor);
        LogCommitRequest request = new()
        {
            Group = Name,
            Claim = claim.ToApi(),
            Cursor = cursor.ToApi(),
            Release = release,
            Durability = _durability,
        };
        return (await _calls
            .ControlAsync(LogMethods.CommitConsumer, request, default, cancellationToken)
            .ConfigureAwait(false)).Stored;
    }

    /// <inheritdoc/>
    public async ValueTask<bool> ResetConsumerAsync(
        string name, LogStart start, CancellationToken cancellationToken = default)
    {
        LogResetConsumerRequest request = new()
        {
            Group = Name,
            Consumer = LogArguments.CheckName(name),
            Start = start.ToApi(),
            Durability = _durability,
        };
        return (await _calls.ControlAsync(LogMethods.ResetConsumer, request, start, cancellationToken)
            .ConfigureAwait(false)).Found;
    }

    /// <inheritdoc/>
    public async ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken = default)
    {
        LogDeleteConsumerRequest request =
            new() { Group = Name, Consumer = LogArguments.CheckName(name), Durability = _durability };
        return (await _calls
            .ControlAsync(LogMethods.DeleteConsumer, request, default, cancellationToken)
            .ConfigureAwait(false)).Found;
    }

    /// <inheritdoc cref="IReplicatedLog.OpenSessionAsync"/>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _caller.OpenSessionAsync(LogMethods.OpenSession, Name, timeout, cancellationToken);

    /// <inheritdoc cref="IReplicatedLog.CloseSessionAsync"/>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default) =>
        _caller.CloseSessionAsync(LogMethods.CloseSession, Name, session, cancellationToken);
}
