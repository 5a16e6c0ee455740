using System.Runtime.CompilerServices;
using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Kv;
using Replication.Log;

namespace Replication.Grpc.Remote;

/// <summary>Reads a log page by page. Committed records are the same everywhere, so any node may serve the next page.
/// </summary>
/// <remarks>A subscription uses long polling rather than the Subscribe stream. Each poll then gets the deadline, health
/// checks and failover of an ordinary read, and a slow consumer holds nothing on the node.</remarks>
internal sealed class RemoteLogReader(string name, RemoteCaller caller)
{
    private const uint PollMs = 1000;

    public async IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long? end = null;
        do
        {
            RemoteResult<LogReadResponse> result =
                await CallAsync(from, consistency, 0, cancellationToken).ConfigureAwait(false);
            LogReadResponse page = result.Response ?? throw FailureOf(result, from, cancellationToken);
            end ??= page.End;
            if (page.Records.Count == 0 && from < end)
            {
                // The read has moved to a node that lags. A linearizable read waits for it to catch up.
                consistency = consistency != ReadConsistency.Linearizable
                    ? ReadConsistency.Linearizable
                    : throw new ReplicationException(
                        $"The end of log '{name}' moved back from {end} to {page.End} during the read. Check that "
                        + "all endpoints belong to one cluster.");
            }

            foreach (LogItem item in page.Records.TakeWhile(item => item.Position < end))
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return RecordOf(item);
            }

            from += page.Records.Count;
        }
        while (from < end);
    }

    public async IAsyncEnumerable<LogRecord> SubscribeAsync(
        long from, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // The first call fails like any read, so that a wrong address does not look like an idle log.
        for (bool isFirst = true; ; isFirst = false)
        {
            RemoteResult<LogReadResponse> result = await CallAsync(
                from, ReadConsistency.ConsistentPrefix, isFirst ? 0 : PollMs, cancellationToken).ConfigureAwait(false);
            if (!isFirst && IsOutage(result))
            {
                continue;
            }

            LogReadResponse page = result.Response ?? throw FailureOf(result, from, cancellationToken);
            foreach (LogItem item in page.Records)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return RecordOf(item);
            }

            from += page.Records.Count;
        }
    }

    private static LogRecord RecordOf(LogItem item) =>
        new() { Position = item.Position, Timestamp = new(item.Timestamp), Value = item.Value.Memory };

    // Such a call has used up its timeout, with pauses, so repeating it does not spin.
    private bool IsOutage(in RemoteResult<LogReadResponse> result) =>
        result is { IsCancelled: false, Failure: { } failure, Error: not { Reason: RejectReason.UnknownGroup } }
        && !caller.IsDisposed && FailureVerdict.Of(failure, result.Error, CallKind.Read).MayRetry;

    private Task<RemoteResult<LogReadResponse>> CallAsync(
        long from, ReadConsistency consistency, uint waitMs, CancellationToken cancellationToken)
    {
        LogReadRequest request =
            new() { Group = name, From = from, Level = Api.ReadConversions.BasicLevelOf(consistency), WaitMs = waitMs };
        return caller.CallAsync(LogMethods.Read, request, CallKinds.Of(consistency), cancellationToken);
    }

    private Exception FailureOf(in RemoteResult<LogReadResponse> result, long from, CancellationToken token) =>
        result.Error is { Reason: RejectReason.LogTrimmed } error
            ? new LogTrimmedException(name, from, error.FirstPosition)
            : RemoteOutcomes.OfFailedRead(result, name, token);
}
