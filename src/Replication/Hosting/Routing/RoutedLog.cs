using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Log;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Hosting.Routing;

/// <summary>A log that follows its replicas. Records are copied, because they may be sent later.</summary>
internal sealed class RoutedLog(RoutedCalls calls, WriteDurability level) : IReplicatedLog
{
    private static readonly LogAppendResult Rejected =
        new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NoQuorum };

    public string Name => calls.Group;

    public IReplicatedLog WithDurability(WriteDurability durability) => new RoutedLog(calls, durability);

    public ValueTask<LogAppendResult> AppendAsync(
        ReadOnlyMemory<byte> record, RequestId request, CancellationToken cancellationToken)
    {
        record = record.ToArray();
        return WriteAsync(at => Open(at).AppendAsync(record, request, cancellationToken), request, cancellationToken);
    }

    public ValueTask<LogAppendResult> AppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition, RequestId request,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(records);
        records = [.. records.Select(record => new LogMessage(record.Value.ToArray(), record.Headers?.ToDictionary()))];
        return WriteAsync(
            at => Open(at).AppendBatchAsync(records, condition, request, cancellationToken),
            request, cancellationToken);
    }

    public ValueTask<LogAppendResult> TrimAsync(long before, RequestId request, CancellationToken cancellationToken) =>
        WriteAsync(at => Open(at).TrimAsync(before, request, cancellationToken), request, cancellationToken);

    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, CancellationToken cancellationToken) =>
        StreamAsync((log, token) => log.ReadAsync(from, consistency, token), consistency, cancellationToken);

    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency, CancellationToken cancellationToken) =>
        StreamAsync((log, token) => log.ReadAfterAsync(cursor, consistency, token), consistency, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken) =>
        StreamAsync((log, token) => log.SubscribeAsync(from, token), consistency: null, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(LogCursor cursor, CancellationToken cancellationToken) =>
        StreamAsync((log, token) => log.SubscribeAfterAsync(cursor, token), consistency: null, cancellationToken);

    public ValueTask<LogInfo> GetInfoAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        calls.RunAsync(at => Open(at).GetInfoAsync(consistency, cancellationToken), cancellationToken);

    public ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency, CancellationToken cancellationToken) =>
        calls.RunAsync(at => Open(at).SeekAsync(start, consistency, cancellationToken), cancellationToken);

    public ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken) =>
        calls.ExecuteAsync(at => Open(at).SetRetentionAsync(retention, cancellationToken), cancellationToken);

    public ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start, CancellationToken cancellationToken) =>
        calls.RunAsync(
            at => Open(at).ClaimConsumerAsync(name, instance, timeout, start, cancellationToken), cancellationToken);

    public ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release, CancellationToken cancellationToken) =>
        calls.RunAsync(
            at => Open(at).CommitConsumerAsync(claim, cursor, release, cancellationToken), cancellationToken);

    public ValueTask<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken) =>
        calls.RunAsync(at => Open(at).ResetConsumerAsync(name, start, cancellationToken), cancellationToken);

    public ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken) =>
        calls.RunAsync(at => Open(at).DeleteConsumerAsync(name, cancellationToken), cancellationToken);

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        calls.RunAsync(at => Open(at).OpenSessionAsync(timeout, cancellationToken), cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        calls.RunAsync(at => Open(at).CloseSessionAsync(session, cancellationToken), cancellationToken);

    private IReplicatedLog Open(IGroupAccess replica) =>
        level == default ? replica.Log(Name) : replica.Log(Name).WithDurability(level);

    private ValueTask<LogAppendResult> WriteAsync(
        Func<IGroupAccess, ValueTask<LogAppendResult>> write, RequestId request, CancellationToken token) =>
        calls.WriteAsync(write, request, result => (result.Outcome, result.Reason), Rejected, token);

    // A subscription has no consistency level.
    private async IAsyncEnumerable<LogRecord> StreamAsync(
        Func<IReplicatedLog, CancellationToken, IAsyncEnumerable<LogRecord>> begin, ReadConsistency? consistency,
        [EnumeratorCancellation] CancellationToken token)
    {
        LogCursor? last = null;
        IAsyncEnumerable<LogRecord> records = calls.StreamAsync(
            at => last is not { } cursor ? begin(at.Log(Name), token)
                : consistency is { } wanted ? at.Log(Name).ReadAfterAsync(cursor, wanted, token)
                : at.Log(Name).SubscribeAfterAsync(cursor, token),
            waits: consistency is null,
            token);
        await foreach (LogRecord record in records.ConfigureAwait(false))
        {
            last = record.Cursor;
            yield return record;
        }
    }
}
