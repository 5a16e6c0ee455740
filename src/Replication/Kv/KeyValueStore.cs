using System.Buffers;
using Replication.Codecs;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Kv;
using Replication.Kv.Duties;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Kv.Watching;
using Replication.Raft.Primitives;
using Replication.Raft.Quorums;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication;

/// <summary>A replicated, ordered key-value store: one group, from any of its nodes.</summary>
/// <remarks>
/// Callable from any thread. Keys: 1 byte to <see cref="KeyValueLimits.KeyBytesMax"/>; values: 0 to
/// <see cref="KeyValueLimits.ValueBytesMax"/>. A key, value or batch beyond its limit is an ArgumentException before
/// anything
/// happened. Keys and values are copied before a call returns. Cancelling a write does not undo it: before it was
/// queued the call
/// throws OperationCanceledException, after that it ends as Indeterminate.
/// </remarks>
public sealed partial class KeyValueStore : IKeyValueStore, IDurableHandle
{
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _buffer;

    private readonly GroupClient _group;
    private readonly LocalReplica _replica;
    private readonly KeyValueLimits _limits;
    private readonly ReadBarrier _barrier;
    private readonly StoreWriter _writer;
    private readonly ChangeFeed _feed;
    private readonly StoreWatches _watches;
    private readonly TimeSpan _sessionTimeout;
    private CopyRule? _acknowledgement;
    private IKeyValueStore? _routed;
    private CompletionReader<KeyValueWriteResult> _resultOf;

    /// <summary>Opens the awaitable face of a store.</summary>
    /// <param name="group">Its group, whose state machine is a <see cref="KvStateMachine"/> with client sessions before
    /// it.</param>
    /// <param name="engine">That machine's engine.</param>
    /// <param name="limits">What this node lets through; not changed afterwards.</param>
    /// <param name="node">This node.</param>
    /// <param name="sessionTimeout">The timeout of sessions that are opened without one.</param>
    /// <param name="duties">The group's duties. Without them the store never gets revisions.</param>
    internal KeyValueStore(
        GroupClient group, IKeyValueEngine engine, KeyValueLimits limits, NodeId node, TimeSpan sessionTimeout,
        StoreDuties? duties = null)
    {
        limits.Validate();
        _group = group;
        _replica = new LocalReplica(group, engine, node, duties);
        _limits = limits;
        _writer = new StoreWriter(_replica);
        _barrier = new ReadBarrier(_replica, _writer);
        _feed = new ChangeFeed(_replica);
        _watches = new StoreWatches(_replica);
        _resultOf = (in completion) => _writer.BatchResultOf(completion, WriteDurability.Quorum);
        duties?.Machine.Published += _watches.Signal;
        _sessionTimeout = GroupSessions.CheckedTimeout(sessionTimeout);
    }

    /// <summary>Gets the name of the group.</summary>
    public string Name => _group.Name;

    WriteDurability IDurableHandle.DefaultDurability => new(_acknowledgement);

    /// <inheritdoc cref="GroupClient.WriteBasis"/>
    internal WriteBasis WriteBasis => _group.WriteBasis;

    /// <summary>Gets what measures and traces the calls.</summary>
    internal RequestMeter Requests { get; init; } = RequestMeter.None;

    /// <summary>Gets the number of open watches.</summary>
    internal int WatchCount => _watches.Count;

    internal StoreWatches Watches => _watches;

    /// <summary>Gets the limits against which arguments are validated.</summary>
    internal KeyValueLimits Limits => _limits;

    /// <summary>Gets this node's replica, for checks that read its system rows.</summary>
    internal LocalReplica Replica => _replica;

    /// <summary>Gets the operations of etcd mode.</summary>
    internal EtcdRequests Etcd => field ??= new(this, _writer, _barrier);

    /// <summary>Gets whether the store has an active-active link, so that the level served depends on the key.
    /// </summary>
    internal bool MergesKeys => _replica.Head?.Geo.Mesh is not null;

    /// <summary>Gets the level of reads that name none.</summary>
    internal ReadConsistency DefaultConsistency => _barrier.Resolve(default);

    /// <summary>Gets where the calls go if this handle is <see cref="Following"/> a store that is placed by now.
    /// </summary>
    internal IKeyValueStore? Routed => _routed is null || _group.Presence is null ? null : _routed;

    /// <summary>Gets this store with another moment at which its writes are acknowledged: when the entry is, besides on
    /// a majority, wherever a rule asks for.</summary>
    /// <param name="rule">The rule. If the members of the group can't fulfil it, a write is
    /// Rejected(CopyRuleUnmet).</param>
    /// <returns>The same store, for as many calls as wanted.</returns>
    /// <remarks>The write is committed before: others may see it earlier, and if nobody can say within its time whether
    /// it is everywhere, it ends as Indeterminate and stays.</remarks>
    public KeyValueStore WithAcknowledgement(CopyRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        KeyValueStore other = (KeyValueStore)MemberwiseClone();
        other._acknowledgement = rule;
        other._resultOf = (in completion) => _writer.BatchResultOf(completion, new WriteDurability(rule));
        return other;
    }

    /// <summary>Sets a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="request">Makes a retry exactly-once; see <see cref="OpenSessionAsync"/>.</param>
    /// <param name="cancellationToken">See the remarks of the type.</param>
    /// <returns>How it ended.</returns>
    public ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key,
        ReadOnlyMemory<byte> value,
        RequestId request = default,
        CancellationToken cancellationToken = default) =>
        WriteAsync([new KeyValueOperation(KeyValueOperationKind.Put, key) { Value = value }], request,
            cancellationToken);

    /// <summary>Removes a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="request">Makes a retry exactly-once.</param>
    /// <param name="cancellationToken">See the remarks of the type.</param>
    /// <returns>How it ended; committed also if the key was not there, which the result of the operation
    /// says.</returns>
    public ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default) =>
        WriteAsync([new KeyValueOperation(KeyValueOperationKind.Delete, key)], request, cancellationToken);

    /// <summary>Sets a key if it holds a certain value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">The value it must hold; null demands that the key is not there.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="request">Makes a retry exactly-once.</param>
    /// <param name="cancellationToken">See the remarks of the type.</param>
    /// <returns>How it ended.</returns>
    public ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key,
        ReadOnlyMemory<byte>? expected,
        ReadOnlyMemory<byte> value,
        RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        KeyValueOperation condition = OptionalValue.Of(expected) is { } held
            ? new KeyValueOperation(KeyValueOperationKind.RequireValue, key) { Value = held }
            : new KeyValueOperation(KeyValueOperationKind.RequireAbsent, key);
        var put = new KeyValueOperation(KeyValueOperationKind.Put, key) { Value = value };
        return WriteAsync([condition, put], request, cancellationToken);
    }

    /// <summary>Adds bytes at the end of a value; an absent key counts as empty.</summary>
    /// <param name="key">The key.</param>
    /// <param name="suffix">The bytes.</param>
    /// <param name="request">Makes a retry exactly-once.</param>
    /// <param name="cancellationToken">See the remarks of the type.</param>
    /// <returns>How it ended: ConditionFailed with <see cref="KeyValueFailure.ValueTooLarge"/> if the value would pass
    /// its limit.</returns>
    public ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key,
        ReadOnlyMemory<byte> suffix,
        RequestId request = default,
        CancellationToken cancellationToken = default) =>
        WriteAsync([new KeyValueOperation(KeyValueOperationKind.Append, key) { Value = suffix }], request,
            cancellationToken);

    /// <summary>Executes a batch as one.</summary>
    /// <param name="batch">The operations and conditions, at least one.</param>
    /// <param name="request">Makes a retry exactly-once.</param>
    /// <param name="cancellationToken">See the remarks of the type.</param>
    /// <returns>How it ended, with what its operations saw.</returns>
    public ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return WriteAsync(batch.AsSpan(), request, cancellationToken);
    }

    /// <summary>Opens a client session, with whose request ids a write can be retried and is executed once (thesis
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

    /// <summary>Gets a handle that keeps serving if the store is placed and its replica leaves this node.</summary>
    /// <param name="routed">Takes all calls once the store is placed, and watches from their start.</param>
    internal KeyValueStore Following(IKeyValueStore routed)
    {
        KeyValueStore other = (KeyValueStore)MemberwiseClone();
        other._routed = routed;
        return other;
    }

    /// <summary>Opens a frame of puts to this node's replica, which need only a majority.</summary>
    internal PutFrame OpenFrame(int capacity, int capacityBytes) => new(this, _writer, new(capacity, capacityBytes));

    /// <summary>Encodes a small write into the thread's buffer, which the next call overwrites.</summary>
    internal ReadOnlyMemory<byte> Encode(in CommandEnvelope envelope, ReadOnlySpan<KeyValueOperation> operations)
    {
        ArrayBufferWriter<byte> buffer = _buffer ??= new ArrayBufferWriter<byte>(GroupClient.SmallPayloadBytesMax);
        buffer.ResetWrittenCount();
        KeyValueCommandCodec.WritePayload(envelope, operations, _limits.ValueBytesMax, buffer);
        return buffer.WrittenMemory;
    }

    private ValueTask<KeyValueWriteResult> WriteAsync(
        ReadOnlySpan<KeyValueOperation> operations, RequestId request, CancellationToken cancellationToken)
    {
        int commandBytes = KeyValueChecks.Check(operations, _limits);
        if (Routed is { } routed)
        {
            KeyValueBatch batch = KeyValueBatch.Of(operations);
            return _acknowledgement is null
                ? routed.TryWriteAsync(batch, request, cancellationToken)
                : routed.TryCommitBatchAsync(batch, WithOwnRule(new() { Request = request }), cancellationToken);
        }

        CommandEnvelope envelope = GroupSessions.EnvelopeOf(request);
        if (envelope.SizeBytes() + commandBytes > GroupClient.SmallPayloadBytesMax)
        {
            ExactBufferWriter large = new();
            large.Begin(StampHeader.SingleBytes + envelope.SizeBytes() + commandBytes);
            StampHeader.Blank.CopyTo(large.GetSpan());
            large.Advance(StampHeader.SingleBytes);
            KeyValueCommandCodec.WritePayload(envelope, operations, _limits.ValueBytesMax, large);
            return ProposeAsync(large.Take(), request.Stamp, cancellationToken);
        }

        ReadOnlyMemory<byte> small = Encode(envelope, operations);
        return Requests.IsEnabled
            ? ProposeAsync(small, request.Stamp, cancellationToken)
            : _group.WriteSmallAsync(small.Span, request.Stamp, _acknowledgement, _resultOf, cancellationToken);
    }

    // A small payload is copied before this returns, so it may lie in the thread's buffer.
    private ValueTask<KeyValueWriteResult> ProposeAsync(
        ReadOnlyMemory<byte> payload, WriteStamp? stamp, CancellationToken token) => Requests.Run(
            "write", RequestTags.Of(_acknowledgement),
            (_group, payload, stamp, rule: _acknowledgement, _resultOf, token),
            static call => call.payload.Length <= GroupClient.SmallPayloadBytesMax
                ? call._group.WriteSmallAsync(call.payload.Span, call.stamp, call.rule, call._resultOf, call.token)
                : call._group.WriteAsync(call.payload, call.stamp, call.rule, call._resultOf, call.token),
            static result => RequestTags.Of(result.Outcome));
}
