using Replication.Codecs;
using Replication.Errors;
using Replication.Geo.Shell;
using Replication.Groups.Shell;
using Replication.Kv;
using Replication.Log.Machine;
using Replication.Log.Producing.Shell;
using Replication.Log.Shell;
using Replication.Primitives;
using Replication.Raft.Quorums;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication;

/// <summary>A replicated log: one group whose records have dense positions from 1 on. Callable from any
/// thread.</summary>
public sealed class ReplicatedLog : IReplicatedLog, IOwnedLog
{
    [ThreadStatic]
    private static ExactBufferWriter? _buffer;

    private readonly GroupClient _group;
    private readonly LogPages _pages;
    private readonly PublishSignal _published = new();
    private readonly int _recordBytesMax;
    private readonly TimeSpan _sessionTimeout;
    private readonly LogWriter _writer;
    private readonly LogInspector _inspector;
    private readonly LinkedGroup? _links;
    private WriteDurability _durability;
    private IReplicatedLog? _routed;

    /// <summary>Opens the awaitable face of a log.</summary>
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

    /// <summary>Gets the name of the group.</summary>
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

    // Where the calls go if this handle follows a log that is placed by now.
    private IReplicatedLog? Routed => _routed is null || _group.Presence is null ? null : _routed;

    /// <summary>Gets this log with another moment at which its writes are acknowledged: when the entry is, besides on a
    /// majority, wherever a rule asks for.</summary>
    /// <param name="rule">The rule. If the members of the group can't fulfil it, a write is
    /// Rejected(CopyRuleUnmet).</param>
    /// <returns>The same log, for as many calls as wanted.</returns>
    /// <remarks>The write is committed before: others may see it earlier, and if nobody can say within its time whether
    /// it is everywhere, it ends as Indeterminate and stays.</remarks>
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
        other._routed = _routed?.WithDurability(durability);
        return other;
    }

    IReplicatedLog IReplicatedLog.WithDurability(WriteDurability durability) => WithDurability(durability);

    /// <inheritdoc cref="ReplicatedLogExtensions.AppendAsync"/>
    public ValueTask<LogAppendResult> AppendAsync(
        ReadOnlyMemory<byte> record, RequestId request = default, CancellationToken cancellationToken = default) =>
        ReplicatedLogExtensions.AppendAsync(this, record, request, cancellationToken);

    /// <inheritdoc cref="ReplicatedLogExtensions.AppendBatchAsync"/>
    public ValueTask<LogAppendResult> AppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition = default, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        ReplicatedLogExtensions.AppendBatchAsync(this, records, condition, request, cancellationToken);

    /// <inheritdoc cref="ReplicatedLogExtensions.TrimAsync"/>
    public ValueTask<LogAppendResult> TrimAsync(
        long before, RequestId request = default, CancellationToken cancellationToken = default) =>
        ReplicatedLogExtensions.TrimAsync(this, before, request, cancellationToken);

    /// <summary>Appends a record.</summary>
    /// <param name="record">Its bytes, 1 to the largest value of a store; copied before the call returns.</param>
    /// <param name="request">Makes a retry exactly-once.</param>
    /// <param name="cancellationToken">Before the record was queued: OperationCanceledException; after that:
    /// Indeterminate.</param>
    /// <returns>How it ended, and the position if committed.</returns>
    public ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> record, RequestId request = default, CancellationToken cancellationToken = default)
    {
        CheckRecord(record);
        if (Routed is { } routed)
        {
            return routed.TryAppendAsync(record, request, cancellationToken);
        }

        CommandEnvelope envelope = GroupSessions.EnvelopeOf(request);
        byte[] payload =
            LogCommandCodec.AppendPayload(envelope, record.Span, _buffer ??= new ExactBufferWriter());
        return WriteAsync("append", payload, request.Stamp, isBatch: false, cancellationToken);
    }

    /// <summary>Reads records in order without gaps, up to the end of the log as it is when the read begins.</summary>
    /// <param name="from">The first position; at least the first one kept. Beyond the end there is nothing to
    /// read.</param>
    /// <param name="consistency">How fresh the end must be; linearizable by default.</param>
    /// <param name="cancellationToken">Stops the read.</param>
    /// <returns>The records.</returns>
    /// <exception cref="LogTrimmedException">A trim gave up the position, before the read or while it went
    /// on.</exception>
    /// <exception cref="QuorumUnavailableException">The level can't be met now. Safe to retry.</exception>
    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return _routed?.ReadAsync(from, consistency, cancellationToken)
            ?? Streams.ReadAsync(from, default, consistency, cancellationToken);
    }

    /// <summary>Reads records in order without gaps and goes on with those that are appended later, as this node
    /// applies them.</summary>
    /// <param name="from">The first position; at least the first one kept. May lie beyond the end.</param>
    /// <param name="cancellationToken">Ends the subscription.</param>
    /// <returns>The records; ends only by the token or an error.</returns>
    /// <exception cref="LogTrimmedException">A trim gave up the next record before the reader came to it.</exception>
    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return _routed?.SubscribeAsync(from, cancellationToken)
            ?? Streams.FollowAsync(from, default, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        long from = LogCursor.PositionAfter(cursor);
        return _routed?.ReadAfterAsync(cursor, consistency, cancellationToken)
            ?? Streams.ReadAsync(from, cursor, consistency, cancellationToken);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(
        LogCursor cursor, CancellationToken cancellationToken = default)
    {
        long from = LogCursor.PositionAfter(cursor);
        return _routed?.SubscribeAfterAsync(cursor, cancellationToken)
            ?? Streams.FollowAsync(from, cursor, cancellationToken);
    }

    /// <summary>Gives up all records before a position.</summary>
    /// <param name="before">The first position that is kept; beyond the end all records are given up.</param>
    /// <param name="request">Makes a retry exactly-once.</param>
    /// <param name="cancellationToken">As for an append.</param>
    /// <returns>How it ended, and the first position kept.</returns>
    /// <remarks>Readers see it at once; the space returns bit by bit as later entries are applied.</remarks>
    public ValueTask<LogAppendResult> TryTrimAsync(
        long before, RequestId request = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(before, 1);
        if (Routed is { } routed)
        {
            return routed.TryTrimAsync(before, request, cancellationToken);
        }

        CommandEnvelope envelope = GroupSessions.EnvelopeOf(request);
        byte[] payload = LogCommandCodec.TrimPayload(envelope, before, _buffer ??= new ExactBufferWriter());
        return WriteAsync("trim", payload, request.Stamp, isBatch: false, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<LogAppendResult> TryAppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition = default, RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            return routed.TryAppendBatchAsync(records, condition, request, cancellationToken);
        }

        bool isChained = condition.IsChained && !request.IsNone;
        var envelope = GroupSessions.EnvelopeOf(request) with { IsChained = isChained };
        byte[] payload = LogBatch.ToPayload(envelope, records, condition, _recordBytesMax, _buffer ??= new());
        return isChained
            ? WriteChainedAsync(payload, request, cancellationToken)
            : WriteAsync("append", payload, request.Stamp, isBatch: true, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask<LogInfo> GetInfoAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            return await routed.GetInfoAsync(consistency, cancellationToken).ConfigureAwait(false);
        }

        await GetEndAsync(consistency, needsData: true, cancellationToken).ConfigureAwait(false);
        return Inspect(() => _inspector.Read(cancellationToken));
    }

    /// <inheritdoc/>
    public async ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            return await routed.SeekAsync(start, consistency, cancellationToken).ConfigureAwait(false);
        }

        await GetEndAsync(consistency, needsData: true, cancellationToken).ConfigureAwait(false);
        return Inspect(() => _inspector.Seek(start));
    }

    /// <inheritdoc/>
    public async ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            await routed.SetRetentionAsync(retention, cancellationToken).ConfigureAwait(false);
            return;
        }

        await ExecuteAsync(LogControl.SetRetention(retention), cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start = default,
        CancellationToken cancellationToken = default) =>
        Routed is { } routed
        ? await routed.ClaimConsumerAsync(name, instance, timeout, start, cancellationToken).ConfigureAwait(false)
        : await ExecuteAsync(LogControl.Claim(name, instance, timeout, start), cancellationToken).ConfigureAwait(false)
            is { } reply ? new(name, reply.Result.HistoryId, reply.Generation, reply.Cursor) : null;

    /// <inheritdoc/>
    public async ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release = false,
        CancellationToken cancellationToken = default) =>
        Routed is { } routed
        ? await routed.CommitConsumerAsync(claim, cursor, release, cancellationToken).ConfigureAwait(false)
        : await ExecuteAsync(LogControl.Commit(claim, cursor, release), cancellationToken).ConfigureAwait(false)
            is not null;

    /// <inheritdoc/>
    public async ValueTask<bool> ResetConsumerAsync(
        string name, LogStart start, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? await routed.ResetConsumerAsync(name, start, cancellationToken).ConfigureAwait(false)
        : await ExecuteAsync(LogControl.Reset(name, start), cancellationToken).ConfigureAwait(false) is not null;

    /// <inheritdoc/>
    public async ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? await routed.DeleteConsumerAsync(name, cancellationToken).ConfigureAwait(false)
        : await ExecuteAsync(LogControl.Delete(name), cancellationToken).ConfigureAwait(false) is not null;

    /// <summary>Opens a client session, with whose request ids an append can be retried and is executed once (thesis
    /// §6.3).</summary>
    /// <param name="timeout">After how much log time without a write it expires: 1 s to 365 days; null for the host's
    /// default.</param>
    /// <param name="cancellationToken">Stops the wait; the session may be opened nevertheless and expires by
    /// itself.</param>
    /// <returns>The session.</returns>
    /// <exception cref="SessionRefusedException">The group has 10,000 sessions, or can't be reached. Safe to
    /// retry.</exception>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? routed.OpenSessionAsync(timeout, cancellationToken)
        : GroupSessions.OpenAsync(_group, GroupSessions.CheckedTimeout(timeout ?? _sessionTimeout), cancellationToken);

    /// <inheritdoc cref="GroupSessions.OpenBoundAsync"/>
    internal ValueTask<TimeSpan> OpenBoundSessionAsync(long id, TimeSpan? timeout, CancellationToken token) =>
        GroupSessions.OpenBoundAsync(_group, id, timeout ?? _sessionTimeout, token);

    /// <summary>Closes a client session: later writes with its request ids are Rejected(SessionExpired).</summary>
    /// <param name="session">The session.</param>
    /// <param name="cancellationToken">Stops the wait; the session may be closed nevertheless.</param>
    /// <returns>Whether this call closed it; false if it was gone already or nobody can say.</returns>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(session);
        return Routed is { } routed
            ? routed.CloseSessionAsync(session, cancellationToken)
            : GroupSessions.CloseAsync(_group, session, cancellationToken);
    }

    /// <summary>Gets a handle that keeps serving if the log is placed and its replica leaves this node.</summary>
    /// <param name="routed">Takes all calls once the log is placed, and streams from their start.</param>
    internal ReplicatedLog Following(IReplicatedLog routed)
    {
        ReplicatedLog other = (ReplicatedLog)MemberwiseClone();
        other._routed = routed;
        return other;
    }

    /// <summary>Ends all subscriptions with an error: the host stops or has failed.</summary>
    internal void EndSubscriptions(Exception reason) => _published.End(reason);

    internal void WakeSubscriptions() => _published.Raise();

    internal void CheckBatch(IReadOnlyList<LogMessage> records, LogAppendCondition condition) =>
        LogArguments.CheckBatch(records, condition, _recordBytesMax);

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
        string operation, byte[] payload, WriteStamp? stamp, bool isBatch, CancellationToken token) => Requests.Run(
            operation, RequestTags.Of(_durability), (log: this, payload, stamp, isBatch, token),
            static call => call.log._writer.WriteAsync(
                call.payload, call.stamp, call.isBatch, call.log._durability, call.token),
            static result => RequestTags.Of(result.Outcome));

    private async ValueTask<LogAppendResult> WriteChainedAsync(
        byte[] payload, RequestId request, CancellationToken token)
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
            static call => call.log._writer.ExecuteAsync(call.control, call.log._durability, call.token),
            static reply => RequestTags.Of(reply.Result.Outcome)).ConfigureAwait(false);
        return reply.Result.Outcome switch
        {
            WriteOutcome.Committed => reply,
            WriteOutcome.ConditionFailed => null,
            _ => throw new WriteFailedException(reply.Result.Outcome, reply.Result.Reason, reply.Result.Detail),
        };
    }
}
