using System.Runtime.CompilerServices;
using Replication.Grpc.Api;
using Replication.Kv;
using Replication.Log;
using Replication.Sessions;

namespace Replication.Stores;

/// <summary>A log that can be injected before its node has started.</summary>
internal sealed class NodeLog(ReplicationNode node, string name, WriteDurability level = default) : IReplicatedLog
{
    public string Name => name;

    public IReplicatedLog WithDurability(WriteDurability durability) => new NodeLog(node, name, durability);

    public async IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        IReplicatedLog log = (await node.GetHostAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name);
        await foreach (LogRecord record in log.ReadAsync(from, consistency, cancellationToken).ConfigureAwait(false))
        {
            yield return record;
        }
    }

    public async IAsyncEnumerable<LogRecord> SubscribeAsync(
        long from, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        IReplicatedLog log = (await node.WaitForStartAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name);
        await foreach (LogRecord record in log.SubscribeAsync(from, cancellationToken).ConfigureAwait(false))
        {
            yield return record;
        }
    }

    public async IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        IReplicatedLog log = (await node.GetHostAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name);
        await foreach (var record in log.ReadAfterAsync(cursor, consistency, cancellationToken).ConfigureAwait(false))
        {
            yield return record;
        }
    }

    public async IAsyncEnumerable<LogRecord> SubscribeAfterAsync(
        LogCursor cursor, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        IReplicatedLog log = (await node.WaitForStartAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name);
        await foreach (LogRecord record in log.SubscribeAfterAsync(cursor, cancellationToken).ConfigureAwait(false))
        {
            yield return record;
        }
    }

    public async ValueTask<LogAppendResult> AppendAsync(
        ReadOnlyMemory<byte> record, RequestId request, CancellationToken cancellationToken) =>
        await (await node.GetHostAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name)
            .WithDurability(level).AppendAsync(record, request, cancellationToken).ConfigureAwait(false);

    public async ValueTask<LogAppendResult> TrimAsync(
        long before, RequestId request, CancellationToken cancellationToken) =>
        await (await node.GetHostAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name)
            .WithDurability(level).TrimAsync(before, request, cancellationToken).ConfigureAwait(false);

    public async ValueTask<LogAppendResult> AppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition, RequestId request,
        CancellationToken cancellationToken)
    {
        ValueTask<IReplicatedLog> opening = OpenAsync(cancellationToken);
        records = opening.IsCompleted ? records : LogConversions.Copy(records);
        return await (await opening.ConfigureAwait(false))
            .AppendBatchAsync(records, condition, request, cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask<LogInfo> GetInfoAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        await (await OpenAsync(cancellationToken).ConfigureAwait(false))
            .GetInfoAsync(consistency, cancellationToken).ConfigureAwait(false);

    public async ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency, CancellationToken cancellationToken) =>
        await (await OpenAsync(cancellationToken).ConfigureAwait(false))
            .SeekAsync(start, consistency, cancellationToken).ConfigureAwait(false);

    public async ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken) =>
        await (await OpenAsync(cancellationToken).ConfigureAwait(false))
            .SetRetentionAsync(retention, cancellationToken).ConfigureAwait(false);

    public async ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start, CancellationToken cancellationToken) =>
        await (await OpenAsync(cancellationToken).ConfigureAwait(false))
            .ClaimConsumerAsync(name, instance, timeout, start, cancellationToken).ConfigureAwait(false);

    public async ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release, CancellationToken cancellationToken) =>
        await (await OpenAsync(cancellationToken).ConfigureAwait(false))
            .CommitConsumerAsync(claim, cursor, release, cancellationToken).ConfigureAwait(false);

    public async ValueTask<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken) =>
        await (await OpenAsync(cancellationToken).ConfigureAwait(false))
            .ResetConsumerAsync(name, start, cancellationToken).ConfigureAwait(false);

    public async ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken) =>
        await (await OpenAsync(cancellationToken).ConfigureAwait(false))
            .DeleteConsumerAsync(name, cancellationToken).ConfigureAwait(false);

    public async ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        await (await node.GetHostAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name)
            .OpenSessionAsync(timeout, cancellationToken).ConfigureAwait(false);

    public async ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        await (await node.GetHostAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name)
            .CloseSessionAsync(session, cancellationToken).ConfigureAwait(false);

    private async ValueTask<IReplicatedLog> OpenAsync(CancellationToken cancellationToken) =>
        (await node.GetHostAsync(cancellationToken).ConfigureAwait(false)).OpenLog(name).WithDurability(level);
}
