using Replication;
using Replication.Testing.Checkers;
using Replication.Testing.Checkers.Streams;

namespace Harness.Streams;

/// <summary>Runs a <see cref="LogConsumer"/>, and stands between it and the log to record and stall its calls.
/// </summary>
internal sealed class ConsumerInstance(IReplicatedLog log, CallRecorder calls, string consumer, int number)
    : IReplicatedLog
{
    public static readonly TimeSpan ClaimTimeout = TimeSpan.FromSeconds(2);
    private readonly HistoryValue _key = HistoryValue.FromText(consumer);
    private volatile Task _stall = Task.CompletedTask;
    private LogConsumerClaim? _previous;

    public string Name => log.Name;

    public Task RunAsync(CancellationToken stop) => this
        .CreateConsumer(consumer, new() { ClaimTimeout = ClaimTimeout, CommitInterval = ClaimTimeout / 8 })
        .RunAsync(HandleAsync, stop);

    /// <summary>Holds the handler, claims and commits for long enough that another instance takes over.</summary>
    public void Stall() => _stall = Task.Delay(1.5 * ClaimTimeout);

    public async ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start, CancellationToken cancellationToken)
    {
        await _stall.WaitAsync(cancellationToken);
        LogConsumerClaim? claim = await calls.RecordAsync(
            "claim", _key, number, () => log.ClaimConsumerAsync(name, instance, timeout, start, cancellationToken),
            granted => (HistoryEventType.Ok, StreamValues.Claim(granted)));

        // Stands for a commit that was delayed until now.
        if (Interlocked.Exchange(ref _previous, claim) is { } old)
        {
            await CommitConsumerAsync(old, old.Cursor, release: false, cancellationToken);
        }

        return claim;
    }

    public async ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release, CancellationToken cancellationToken)
    {
        await _stall.WaitAsync(cancellationToken);
        return await calls.RecordAsync(
            "commit", _key, StreamValues.Claim(claim with { Cursor = cursor }),
            () => log.CommitConsumerAsync(claim, cursor, release, cancellationToken),
            isAccepted => (HistoryEventType.Ok, HistoryValue.FromBoolean(isAccepted)));
    }

    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(LogCursor cursor, CancellationToken cancellationToken) =>
        log.SubscribeAfterAsync(cursor, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken) =>
        log.SubscribeAsync(from, cancellationToken);

    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, CancellationToken cancellationToken) =>
        log.ReadAsync(from, consistency, cancellationToken);

    public ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> record, RequestId request, CancellationToken cancellationToken) =>
        log.TryAppendAsync(record, request, cancellationToken);

    public IReplicatedLog WithDurability(WriteDurability durability) => log.WithDurability(durability);

    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency, CancellationToken cancellationToken) =>
        log.ReadAfterAsync(cursor, consistency, cancellationToken);

    public ValueTask<LogInfo> GetInfoAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        log.GetInfoAsync(consistency, cancellationToken);

    public ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency, CancellationToken cancellationToken) =>
        log.SeekAsync(start, consistency, cancellationToken);

    public ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken) =>
        log.SetRetentionAsync(retention, cancellationToken);

    public ValueTask<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken) =>
        log.ResetConsumerAsync(name, start, cancellationToken);

    public ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken) =>
        log.DeleteConsumerAsync(name, cancellationToken);

    public ValueTask<LogAppendResult> TryAppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition, RequestId request,
        CancellationToken cancellationToken) => log.TryAppendBatchAsync(records, condition, request, cancellationToken);

    public ValueTask<LogAppendResult> TryTrimAsync(
        long before, RequestId request, CancellationToken cancellationToken) =>
        log.TryTrimAsync(before, request, cancellationToken);

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        log.OpenSessionAsync(timeout, cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        log.CloseSessionAsync(session, cancellationToken);

    private async ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
    {
        await _stall.WaitAsync(cancellationToken);
        await calls.RecordAsync(
            "deliver", _key, number, () => ValueTask.FromResult(record),
            handled => (HistoryEventType.Ok, StreamValues.Record(handled)));
    }
}
