using Replication.Grpc.Api;
using Replication.Kv;
using Replication.Log;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Grpc.Following;

/// <summary>A log whose calls go to the primary of two clusters.</summary>
internal sealed class FollowingLog(string name, PrimaryCaller caller, WriteDurability level = default) : IReplicatedLog
{
    public string Name => name;

    public IReplicatedLog WithDurability(WriteDurability durability) => new FollowingLog(name, caller, durability);

    public ValueTask<LogAppendResult> AppendAsync(
        ReadOnlyMemory<byte> record, RequestId request, CancellationToken cancellationToken)
    {
        byte[] copy = record.ToArray();
        return caller.WriteAsync(
            request, (at, id, end) => at.Log.WithDurability(level).AppendAsync(copy, id, end), Rejected,
            cancellationToken);
    }

    public ValueTask<LogAppendResult> TrimAsync(long before, RequestId request, CancellationToken cancellationToken) =>
        caller.WriteAsync(
            request, (at, id, end) => at.Log.WithDurability(level).TrimAsync(before, id, end), Rejected,
            cancellationToken);

    public IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return caller.StreamAsync<LogRecord>(
            (at, last, end) => last.Position > 0
                ? at.Log.ReadAfterAsync(last.Cursor, consistency, end)
                : at.Log.ReadAsync(from, consistency, end),
            waits: false, cancellationToken);
    }

    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return caller.StreamAsync<LogRecord>(
            (at, last, end) =>
                last.Position > 0 ? at.Log.SubscribeAfterAsync(last.Cursor, end) : at.Log.SubscribeAsync(from, end),
            waits: true, cancellationToken);
    }

    public IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency, CancellationToken cancellationToken) =>
        caller.StreamAsync<LogRecord>(
            (at, last, end) => at.Log.ReadAfterAsync(last.Position > 0 ? last.Cursor : cursor, consistency, end),
            waits: false, cancellationToken);

    public IAsyncEnumerable<LogRecord> SubscribeAfterAsync(LogCursor cursor, CancellationToken cancellationToken) =>
        caller.StreamAsync<LogRecord>(
            (at, last, end) => at.Log.SubscribeAfterAsync(last.Position > 0 ? last.Cursor : cursor, end),
            waits: true, cancellationToken);

    public ValueTask<LogAppendResult> AppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition, RequestId request,
        CancellationToken cancellationToken)
    {
        LogMessage[] copy = LogConversions.Copy(records);
        return caller.WriteAsync(
            request, (at, id, end) => at.Log.WithDurability(level).AppendBatchAsync(copy, condition, id, end),
            Rejected, cancellationToken);
    }

    public ValueTask<LogInfo> GetInfoAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Log.GetInfoAsync(consistency, end), cancellationToken);

    public ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Log.SeekAsync(start, consistency, end), cancellationToken);

    public async ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken) =>
        await ChangeAsync(
            async (log, end) =>
            {
                await log.SetRetentionAsync(retention, end).ConfigureAwait(false);
                return true;
            },
            cancellationToken).ConfigureAwait(false);

    public ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start, CancellationToken cancellationToken) =>
        ChangeAsync((log, end) => log.ClaimConsumerAsync(name, instance, timeout, start, end), cancellationToken);

    public ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release, CancellationToken cancellationToken) =>
        ChangeAsync((log, end) => log.CommitConsumerAsync(claim, cursor, release, end), cancellationToken);

    public ValueTask<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken) =>
        ChangeAsync((log, end) => log.ResetConsumerAsync(name, start, end), cancellationToken);

    public ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken) =>
        ChangeAsync((log, end) => log.DeleteConsumerAsync(name, end), cancellationToken);

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        caller.CallAsync(
            async (at, end) => at.Tag(await at.Log.OpenSessionAsync(timeout, end).ConfigureAwait(false)),
            cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(session);
        return caller.CallAsync(
            (at, end) => at.Owns(session.Id) ? at.Log.CloseSessionAsync(at.Untag(session), end) : new(false),
            cancellationToken);
    }

    private static LogAppendResult Rejected(RejectReason reason) =>
        new() { Outcome = WriteOutcome.Rejected, Reason = reason };

    private ValueTask<T> ChangeAsync<T>(
        Func<RemoteReplicatedLog, CancellationToken, ValueTask<T>> write, CancellationToken token) =>
        caller.WriteAsync(
            default, (at, _, end) => write(at.Log.WithDurability(level), end),
            reason => throw new WriteFailedException(WriteOutcome.Rejected, reason), token);
}
