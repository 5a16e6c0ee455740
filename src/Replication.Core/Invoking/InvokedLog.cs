using System.Runtime.CompilerServices;
using Replication.Log.Producing.Shell;

namespace Replication.Invoking;

/// <summary>A log whose calls an invoker runs.</summary>
internal sealed class InvokedLog(
    string group, Invoker<IReplicatedLog> invoker, ProducerSet? producers = null, WriteDurability level = default)
    : IReplicatedLog, IOwnedLog
{
    public string Name => group;

    public ProducerSet? Producers => producers;

    /// <summary>Gets what runs subscriptions and the reads that a standby can serve; null for the same invoker.
    /// </summary>
    public Invoker<IReplicatedLog>? WeakReads { get; init; }

    public IReplicatedLog WithDurability(WriteDurability durability) =>
        new InvokedLog(group, invoker, producers, durability) { WeakReads = WeakReads };

    public ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> record, RequestId request, CancellationToken cancellationToken) =>
        invoker.Direct is { } log
            ? Durable(log).TryAppendAsync(record, request, cancellationToken)
            : InvokeAppendAsync(record.ToArray(), request, cancellationToken);

    public ValueTask<LogAppendResult> TryAppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition, RequestId request,
        CancellationToken cancellationToken) => invoker.Direct is { } log
            ? Durable(log).TryAppendBatchAsync(records, condition, request, cancellationToken)
            : InvokeAppendAsync(Copy(records), condition, request, cancellationToken);

    public ValueTask<LogAppendResult> TryTrimAsync(
        long before, RequestId request, CancellationToken cancellationToken) =>
        invoker.WriteAsync(
            (at, id, end) => Durable(at).TryTrimAsync(before, id, end),
            request, OutcomeShape.Append, cancellationToken);

    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, CancellationToken cancellationToken) =>
        StreamAsync(ReaderPosition.At(from), consistency, cancellationToken);

    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency, CancellationToken cancellationToken) =>
        StreamAsync(ReaderPosition.After(cursor), consistency, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken) =>
        StreamAsync(ReaderPosition.At(from), consistency: null, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(LogCursor cursor, CancellationToken cancellationToken) =>
        StreamAsync(ReaderPosition.After(cursor), consistency: null, cancellationToken);

    public ValueTask<LogInfo> GetInfoAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        ReaderOf(consistency).CallAsync((at, end) => at.GetInfoAsync(consistency, end), cancellationToken);

    public ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency, CancellationToken cancellationToken) =>
        ReaderOf(consistency).CallAsync((at, end) => at.SeekAsync(start, consistency, end), cancellationToken);

    public ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken) =>
        invoker.ExecuteAsync((at, end) => Durable(at).SetRetentionAsync(retention, end), cancellationToken);

    public ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start, CancellationToken cancellationToken) =>
        invoker.ChangeAsync(
            (at, end) => Durable(at).ClaimConsumerAsync(name, instance, timeout, start, end), cancellationToken);

    public ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release, CancellationToken cancellationToken) =>
        invoker.ChangeAsync(
            (at, end) => Durable(at).CommitConsumerAsync(claim, cursor, release, end), cancellationToken);

    public ValueTask<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken) =>
        invoker.ChangeAsync((at, end) => Durable(at).ResetConsumerAsync(name, start, end), cancellationToken);

    public ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken) =>
        invoker.ChangeAsync((at, end) => Durable(at).DeleteConsumerAsync(name, end), cancellationToken);

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        invoker.OpenSessionAsync((at, end) => at.OpenSessionAsync(timeout, end), cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        invoker.CloseSessionAsync((at, own, end) => at.CloseSessionAsync(own, end), session, cancellationToken);

    private static LogMessage[] Copy(IReadOnlyList<LogMessage> records)
    {
        ArgumentNullException.ThrowIfNull(records);
        return [.. records.Select(record => new LogMessage(record.Value.ToArray(), record.Headers?.ToDictionary()))];
    }

    // These two are methods of their own, so that a direct call allocates no closure.
    private ValueTask<LogAppendResult> InvokeAppendAsync(byte[] record, RequestId request, CancellationToken token) =>
        invoker.WriteAsync(
            (at, id, end) => Durable(at).TryAppendAsync(record, id, end), request, OutcomeShape.Append, token);

    private ValueTask<LogAppendResult> InvokeAppendAsync(
        LogMessage[] records, LogAppendCondition condition, RequestId request, CancellationToken token) =>
        invoker.WriteAsync(
            (at, id, end) => Durable(at).TryAppendBatchAsync(records, condition, id, end),
            request, OutcomeShape.Append, token);

    private IReplicatedLog Durable(IReplicatedLog log) => level == default ? log : log.WithDurability(level);

    // A log serves a session read linearizably.
    private Invoker<IReplicatedLog> ReaderOf(ReadConsistency? consistency) =>
        consistency?.Level is ReadLevel.Linearizable or ReadLevel.LeaseLinearizable or ReadLevel.Session
            ? invoker
            : WeakReads ?? invoker;

    private async IAsyncEnumerable<LogRecord> StreamAsync(
        ReaderPosition position, ReadConsistency? consistency, [EnumeratorCancellation] CancellationToken token)
    {
        IAsyncEnumerable<LogRecord> records = ReaderOf(consistency)
            .StreamAsync((at, end) => position.OpenAsync(at, consistency, end), waits: consistency is null, token);
        await foreach (LogRecord record in records.ConfigureAwait(false))
        {
            position = position.Advance(1, record.Cursor);
            yield return record;
        }
    }
}
