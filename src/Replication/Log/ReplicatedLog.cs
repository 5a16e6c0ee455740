using Replication.Codecs;
using Replication.Geo.Shell;
using Replication.Groups.Shell;
using Replication.Log.Machine;
using Replication.Log.Producing.Shell;
using Replication.Log.Shell;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication;

/// <summary>This node's replica of a log. Thread-safe.</summary>
/// <remarks>It stops working if the replica moves to another node; the handle from <c>ReplicaHost.OpenLog</c> follows
/// it. A write that is canceled before it is queued throws <see cref="OperationCanceledException"/>. Later it ends as
/// Indeterminate, and may still commit.</remarks>
public sealed class ReplicatedLog : IReplicatedLog, IOwnedLog
{
    [ThreadStatic]
    private static ExactBufferWriter? _buffer;

    private readonly GroupClient _group;
    private readonly LogPages _pages;
    private readonly PublishSignal _published = new();
    private readonly int _recordBytesMax;
    private readonly int _minPooledBytes;
    private readonly TimeSpan _sessionTimeout;
    private readonly LogWriter _writer;
    private readonly LogInspector _inspector;
    private readonly LinkedGroup? _links;
    private WriteDurability _durability;
    private WriteStamp? _controlStamp;

    /// <summary>Creates the handle of a replica.</summary>
    /// <param name="group">Its group.</param>
    /// <param name="machine">The group's state machine, below its client sessions; its
    /// <see cref="LogStateMachine.Published"/> is taken.</param>
    /// <param name="recordBytesMax">The largest record that this node lets through.</param>
    /// <param name="sessionTimeout">The timeout of sessions that are opened without one.</param>
    /// <param name="links">Its links; null if it cannot have any.</param>
    internal ReplicatedLog(
        GroupClient group, LogStateMachine machine, int recordBytesMax, TimeSpan sessionTimeout,
        LinkedGroup? links = null)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(recordBytesMax);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(recordBytesMax, LogArguments.RecordBytesMax);
        _group = group;
        _pages = new LogPages(group.Name, machine.Engine);
        _recordBytesMax = recordBytesMax;
        _minPooledBytes = (machine.Engine as LsmEngine)?.Payloads?.MinPooledBytes ?? int.MaxValue;
        _sessionTimeout = GroupSessions.CheckedTimeout(sessionTimeout);
        _writer = new LogWriter(group, machine, links);
        _inspector = new LogInspector(group, machine, links);
        _links = links;
        Barrier = new LogReadBarrier(group, machine, links);
        group.AwaitCommitsWhile(() => _published.HasWaiters);
        machine.Chained = _writer.Chains.Passed;
        machine.Published = _published.Raise;
        machine.Published += links is null ? null : links.Published;
    }

    /// <inheritdoc/>
    public string Name => _group.Name;

    /// <inheritdoc cref="GroupClient.WriteBasis"/>
    internal WriteBasis WriteBasis => _group.WriteBasis;

    internal LogReadBarrier Barrier { get; }

    /// <summary>Gets this node's state without blocking; null without a head and during a standby's first copy. Just
    /// after an upgrade, the size may omit older records.</summary>
    internal LogInfo? LocalInfo => _inspector.Local;

    /// <summary>Gets what measures and traces the calls.</summary>
    internal RequestMeter Requests { get; init; } = RequestMeter.None;

    internal ProducerSet? Producers { get; init; }

    ProducerSet? IOwnedLog.Producers => Producers;

    private LogStreams Streams => field ??= new(this, _group, _pages, _published);

    /// <summary>Gets a view whose writes are acknowledged once a majority and the copies of a rule have them.</summary>
    /// <param name="rule">The rule. If the members cannot meet it, a write is rejected with CopyRuleUnmet.</param>
    /// <remarks>A write is visible once a majority has it. If the further copies are not confirmed in time, it ends as
    /// Indeterminate and stays in effect.</remarks>
    public ReplicatedLog WithAcknowledgement(CopyRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        return WithDurability(new WriteDurability(rule));
    }

    /// <inheritdoc cref="IReplicatedLog.WithDurability"/>
    public ReplicatedLog WithDurability(WriteDurability durability)
    {
        ReplicatedLog other = (ReplicatedLog)MemberwiseClone();
        other._durability = durability.Link is null || _links is not null
            ? durability
            : throw new ArgumentException($"Log '{Name}' has no links: they need the built-in engine.");
        return other;
    }

    IReplicatedLog IReplicatedLog.WithDurability(WriteDurability durability) => WithDurability(durability);

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> record, RequestId request = default, CancellationToken cancellationToken = default)
    {
        CheckRecord(record);
        CommandEnvelope envelope = GroupSessions.EnvelopeOf(request);
        ReadOnlyMemory<byte> payload = record.Length >= _minPooledBytes
            ? LogCommandCodec.PooledAppendPayload(envelope, record.Span)
            : LogCommandCodec.AppendPayload(envelope, record.Span, _buffer ??= new ExactBufferWriter());
        return WriteAsync("append", payload, request.Stamp, isBatch: false, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return Streams.ReadAsync(from, default, consistency, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return Streams.FollowAsync(from, default, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        long from = LogCursor.PositionAfter(cursor);
        return Streams.ReadAsync(from, cursor, consistency, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(
        LogCursor cursor, CancellationToken cancellationToken = default)
    {
        long from = LogCursor.PositionAfter(cursor);
        return Streams.FollowAsync(from, cursor, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TryTrimAsync(
        long before, RequestId request = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(before, 1);
        CommandEnvelope envelope = GroupSessions.EnvelopeOf(request);
        byte[] payload = LogCommandCodec.TrimPayload(envelope, before, _buffer ??= new ExactBufferWriter());
        return WriteAsync("trim", payload, request.Stamp, isBatch: false, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TryAppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition = default, RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        bool isChained = condition.IsChained && !request.IsNone;
        var envelope = GroupSessions.EnvelopeOf(request) with { IsChained = isChained };
        var payload = LogBatch.ToPayload(envelope, records, condition, _recordBytesMax, _minPooledBytes);
        return isChained
            ? WriteChainedAsync(payload, request, cancellationToken)
            : WriteAsync("append", payload, request.Stamp, isBatch: true, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask<LogInfo> GetInfoAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        await GetEndAsync(consistency, needsData: true, cancellationToken).ConfigureAwait(false);
        return Inspect(() => _inspector.Read(cancellationToken));
    }

    /// <inheritdoc/>
    public async ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        await GetEndAsync(consistency, needsData: true, cancellationToken).ConfigureAwait(false);
        return Inspect(() => _inspector.Seek(start));
    }

    /// <inheritdoc/>
    public async ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken = default) =>
        await ExecuteAsync(LogControl.SetRetention(retention), cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public async ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start = default,
        CancellationToken cancellationToken = default) =>
        await ExecuteAsync(LogControl.Claim(name, instance, timeout, start), cancellationToken).ConfigureAwait(false)
            is { } reply ? new(name, reply.Result.HistoryId, reply.Generation, reply.Cursor) : null;

    /// <inheritdoc/>
    public async ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release = false,
        CancellationToken cancellationToken = default) =>
        await ExecuteAsync(LogControl.Commit(claim, cursor, release), cancellationToken).ConfigureAwait(false)
            is not null;

    /// <inheritdoc/>
    public async ValueTask<bool> ResetConsumerAsync(
        string name, LogStart start, CancellationToken cancellationToken = default) =>
        await ExecuteAsync(LogControl.Reset(name, start), cancellationToken).ConfigureAwait(false) is not null;

    /// <inheritdoc/>
    public async ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken = default) =>
        await ExecuteAsync(LogControl.Delete(name), cancellationToken).ConfigureAwait(false) is not null;

    /// <inheritdoc/>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        OpenSessionAsync(new StoreRequest.OpenSession(timeout), cancellationToken);

    /// <inheritdoc/>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(session);
        return CloseSessionAsync(new StoreRequest.CloseSession(session), cancellationToken);
    }

    internal ValueTask<ClientSession> OpenSessionAsync(StoreRequest.OpenSession request, CancellationToken token) =>
        GroupSessions.OpenAsync(_group, request.Timeout ?? _sessionTimeout, request.BoundId, request.Stamp, token);

    internal ValueTask<bool> CloseSessionAsync(StoreRequest.CloseSession request, CancellationToken token) =>
        GroupSessions.CloseAsync(_group, request.Session, request.Stamp, token);

    /// <summary>Gets a view for one change of the retention or of a consumer, which its sender may repeat.</summary>
    internal ReplicatedLog WithStamp(WriteStamp stamp)
    {
        ReplicatedLog other = (ReplicatedLog)MemberwiseClone();
        other._controlStamp = stamp;
        return other;
    }

    /// <summary>Ends all subscriptions with an error: the host stops or has failed.</summary>
    internal void EndSubscriptions(Exception reason) => _published.End(reason);

    internal void WakeSubscriptions() => _published.Raise();

    internal void CheckBatch(IReadOnlyList<LogMessage> records, LogAppendCondition condition)
    {
        LogArguments.CheckCondition(condition);
        if ((records as EncodedBatch)?.IsWithin(_recordBytesMax) != true)
        {
            LogArguments.CheckBatch(records, condition, _recordBytesMax);
        }
    }

    internal void CheckRecord(ReadOnlyMemory<byte> record) => LogArguments.CheckRecord(record, _recordBytesMax);

    /// <summary>Gets the position after the last record, once this node meets a consistency level.</summary>
    internal ValueTask<long> GetEndAsync(
        ReadConsistency consistency, bool needsData, CancellationToken cancellationToken) => Requests.Run(
            "read", RequestTags.Of(consistency.Level), (log: this, consistency, needsData, cancellationToken),
            static call => call.log.FindEndAsync(call.consistency, call.needsData, call.cancellationToken));

    private async ValueTask<long> FindEndAsync(
        ReadConsistency consistency, bool needsData, CancellationToken cancellationToken)
    {
        await Barrier.MeetAsync(consistency, cancellationToken).ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        if (needsData)
        {
            Barrier.RequireData();
        }

        _group.ThrowIfStopped();
        return _pages.End();
    }

    /// <summary>Waits until this node has a record or the time is up. Returns the end of the log.</summary>
    internal async ValueTask<long> WaitForRecordAsync(
        long position, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        using CancellationTokenSource wait = new(timeout, time);
        using CancellationTokenRegistration link = cancellationToken.Register(wait.Cancel);
        while (true)
        {
            Task published = _published.Next();
            long end = await FindEndAsync(ReadConsistency.ConsistentPrefix, needsData: false, cancellationToken)
                .ConfigureAwait(false);
            if (position < end || wait.IsCancellationRequested)
            {
                return end;
            }

            await published.WaitAsync(wait.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (published.IsFaulted)
            {
                await published.ConfigureAwait(false);
            }
        }
    }

    /// <summary>Catches up if this node lacks a cursor's record, so that lag is not taken for a loss.</summary>
    internal async ValueTask ReachAsync(LogCursor cursor, CancellationToken cancellationToken)
    {
        await Barrier.RequireRestoredAsync(cancellationToken).ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        try
        {
            if (cursor.Position != 0 && !_pages.Includes(cursor))
            {
                await Barrier.CatchUpAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (ObjectDisposedException)
        {
            _group.ThrowIfStopped();
            throw;
        }
    }

    /// <inheritdoc cref="LogPages.Read"/>
    internal LogCursor ReadPage(long from, long end, List<LogRecord> page, LogCursor cursor)
    {
        if (_group.Repair?.Damage is not null || !_group.IsServing)
        {
            _group.ThrowIfUnreadable();
        }

        try
        {
            return _pages.Read(from, end, page, cursor);
        }
        catch (ObjectDisposedException)
        {
            // The log was closed meanwhile: the group says why.
            _group.ThrowIfStopped();
            throw;
        }
        catch (ArgumentException e)
        {
            // The position was validated before, so this is not the caller's mistake.
            throw new ReplicationException($"The engine of log '{Name}' failed during a read: {e.Message}", e);
        }
    }

    private T Inspect<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (ObjectDisposedException)
        {
            _group.ThrowIfStopped();
            throw;
        }
    }

    private ValueTask<LogAppendResult> WriteAsync(
        string operation, ReadOnlyMemory<byte> payload, WriteStamp? stamp, bool isBatch, CancellationToken token) =>
        Requests.Run(
            operation, RequestTags.Of(_durability), (log: this, payload, stamp, isBatch, token),
            static call => call.log._writer.WriteAsync(
                call.payload, call.stamp, call.isBatch, call.log._durability, call.token),
            static result => RequestTags.Of(result.Outcome));

    private async ValueTask<LogAppendResult> WriteChainedAsync(
        ReadOnlyMemory<byte> payload, RequestId request, CancellationToken token)
    {
        await _writer.Chains.WaitForTurnAsync(request, token).ConfigureAwait(false);
        ValueTask<LogAppendResult> write = WriteAsync("append", payload, request.Stamp, isBatch: true, token);
        _writer.Chains.Passed(request);
        return await write.ConfigureAwait(false) with { IsChained = true, MaxRecordBytes = _recordBytesMax };
    }

    // Returns null if the consumer is missing or not the caller's.
    private async ValueTask<LogReply?> ExecuteAsync(LogControl control, CancellationToken token)
    {
        LogReply reply = await Requests.Run(
            control.Kind == LogCommandKind.SetRetention ? "retention" : "consumer", RequestTags.Of(_durability),
            (log: this, control, token),
            static call =>
                call.log._writer.ExecuteAsync(call.control, call.log._controlStamp, call.log._durability, call.token),
            static reply => RequestTags.Of(reply.Result.Outcome)).ConfigureAwait(false);
        return reply.Result.Outcome switch
        {
            WriteOutcome.Committed => reply,
            WriteOutcome.ConditionFailed => null,
            _ => throw new WriteFailedException(reply.Result.Outcome, reply.Result.Reason, reply.Result.Detail),
        };
    }
}
