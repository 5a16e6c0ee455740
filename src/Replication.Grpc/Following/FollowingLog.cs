using System.Runtime.CompilerServices;
using Replication.Errors;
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
            (at, last, end) => ContinueAsync(at, from, last, next => at.Log.ReadAsync(next, consistency, end), end),
            waits: false, cancellationToken);
    }

    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(from, 1);
        return caller.StreamAsync<LogRecord>(
            (at, last, end) => ContinueAsync(at, from, last, next => at.Log.SubscribeAsync(next, end), end),
            waits: true, cancellationToken);
    }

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

    // After a failover, the new primary reuses the positions of lost records.
    private static async Task<bool> IsLostAsync(Primary at, LogRecord seen, CancellationToken token)
    {
        try
        {
            LogRecord kept = await at.Log.ReadAsync(seen.Position, ReadConsistency.Linearizable, token)
                .FirstOrDefaultAsync(token).ConfigureAwait(false);
            return kept.Timestamp != seen.Timestamp || !kept.Value.Span.SequenceEqual(seen.Value.Span);
        }
        catch (LogTrimmedException)
        {
            // A reader may trim what it has processed. If later records are gone too, reading them fails.
            return false;
        }
    }

    private async IAsyncEnumerable<LogRecord> ContinueAsync(
        Primary at, long from, LogRecord last, Func<long, IAsyncEnumerable<LogRecord>> read,
        [EnumeratorCancellation] CancellationToken token)
    {
        if (last.Position > 0 && await IsLostAsync(at, last, token).ConfigureAwait(false))
        {
            throw new KeyValueStoreException(
                StoreError.SessionLost,
                $"Record {last.Position} of log '{name}' was delivered, but then lost in a failover. Read again from "
                + "the position after the failover's cut.");
        }

        await foreach (LogRecord record in read(Math.Max(from, last.Position + 1)).ConfigureAwait(false))
        {
            yield return record;
        }
    }
}
