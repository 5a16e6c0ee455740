using Replication.Log.Producing.Shell;

namespace Replication.Grpc.Tests.Streams;

/// <summary>A real log whose batches and commits a test can delay, drop, or answer wrongly.</summary>
internal sealed class InterceptedLog(IReplicatedLog log) : IReplicatedLog, IOwnedLog
{
    /// <summary>Gets or sets what happens to a batch with a request id. The argument sends it.</summary>
    public Func<Func<Task<LogAppendResult>>, Task<LogAppendResult>> OnBatch { get; set; } = send => send();

    public Func<Func<Task<bool>>, Task<bool>> OnCommit { get; set; } = send => send();

    public Action<LogConsumerClaim?> OnClaim { get; set; } = _ => { };

    public Func<LogConsumerClaim, Task> AfterClaim { get; set; } = _ => Task.CompletedTask;

    public ClientSession? Session { get; private set; }

    public ProducerSet? Producers { get; init; }

    /// <summary>Gets another log that answers <see cref="GetInfoAsync"/>.</summary>
    public IReplicatedLog? InfoFrom { get; init; }

    public string Name => log.Name;

    public async ValueTask<LogAppendResult> TryAppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition, RequestId request,
        CancellationToken cancellationToken)
    {
        LogMessage[] copy = [.. records.Select(record => record with { Value = record.Value.ToArray() })];
        return await (request.IsNone ? Send() : OnBatch(Send));

        Task<LogAppendResult> Send() =>
            log.TryAppendBatchAsync(copy, condition, request, CancellationToken.None).AsTask();
    }

    public async ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start, CancellationToken cancellationToken)
    {
        LogConsumerClaim? claim = await log.ClaimConsumerAsync(name, instance, timeout, start, cancellationToken);
        OnClaim(claim);
        await (claim is null ? Task.CompletedTask : AfterClaim(claim));
        return claim;
    }

    public ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release, CancellationToken cancellationToken) =>
        new(OnCommit(() => log.CommitConsumerAsync(claim, cursor, release, cancellationToken).AsTask()));

    public async ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Session = await log.OpenSessionAsync(timeout, cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        log.CloseSessionAsync(session, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(LogCursor cursor, CancellationToken cancellationToken) =>
        log.SubscribeAfterAsync(cursor, cancellationToken);

    public ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> record, RequestId request, CancellationToken cancellationToken) =>
        log.TryAppendAsync(record, request, cancellationToken);

    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, CancellationToken cancellationToken) =>
        log.ReadAsync(from, consistency, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken) =>
        log.SubscribeAsync(from, cancellationToken);

    public IReplicatedLog WithDurability(WriteDurability durability) => log.WithDurability(durability);

    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency, CancellationToken cancellationToken) =>
        log.ReadAfterAsync(cursor, consistency, cancellationToken);

    public ValueTask<LogInfo> GetInfoAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        (InfoFrom ?? log).GetInfoAsync(consistency, cancellationToken);

    public ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency, CancellationToken cancellationToken) =>
        log.SeekAsync(start, consistency, cancellationToken);

    public ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken) =>
        log.SetRetentionAsync(retention, cancellationToken);

    public ValueTask<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken) =>
        log.ResetConsumerAsync(name, start, cancellationToken);

    public ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken) =>
        log.DeleteConsumerAsync(name, cancellationToken);

    public ValueTask<LogAppendResult> TryTrimAsync(
        long before, RequestId request, CancellationToken cancellationToken) =>
        log.TryTrimAsync(before, request, cancellationToken);
}
