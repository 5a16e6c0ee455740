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
internal sealed class RemoteLogReader(string name, RemoteCaller caller, LogCursor start = default)
{
    private const uint PollMs = 1000;

    public async IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long? end = null;
        LogReadRequest request = RequestOf(from, consistency);
        do
        {
            CallKind kind = request.WithinCluster ? CallKind.Read : CallKinds.Of(consistency);
            var result = await caller.CallAsync(LogMethods.Read, request, kind, cancellationToken)
                .ConfigureAwait(false);
            LogReadResponse page = result.Response ?? throw FailureOf(result, request.From, cancellationToken);
            end ??= page.End;
            request = After(request, page);
            if (page.Records.Count == 0 && request.From < end)
            {
                // The read has moved to a node that lags, and waits for it to catch up.
                request.Level = !request.WithinCluster && consistency != ReadConsistency.Linearizable
                    ? Api.V1.ReadLevel.Linearizable
                    : throw new ReplicationException(
                        $"The end of log '{name}' moved back from {end} to {page.End} during the read. Check that "
                        + "all endpoints belong to one cluster, and whether it has failed back.");
                request.WithinCluster = true;
            }

            foreach (LogItem item in page.Records.TakeWhile(item => item.Position < end))
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return RecordOf(item, page);
            }
        }
        while (request.From < end);
    }

    public async IAsyncEnumerable<LogRecord> SubscribeAsync(
        long from, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        LogReadRequest request = RequestOf(from, ReadConsistency.ConsistentPrefix);

        // The first call fails like any read, so that a wrong address does not look like an idle log.
        for (bool isFirst = true; ; isFirst = false)
        {
            // Without any wait, a standby would refuse the call until it has its first copy.
            request.WaitMs = isFirst ? 1 : PollMs;
            var result = await caller.CallAsync(LogMethods.Read, request, CallKind.LocalRead, cancellationToken)
                .ConfigureAwait(false);
            if (!isFirst && IsOutage(result))
            {
                continue;
            }

            LogReadResponse page = result.Response ?? throw FailureOf(result, request.From, cancellationToken);
            foreach (LogItem item in page.Records)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return RecordOf(item, page);
            }

            request = After(request, page);
        }
    }

    private static LogReadRequest After(LogReadRequest request, LogReadResponse page) =>
        new(request) { From = request.From + page.Records.Count, Cursor = page.Cursor };

    private static LogRecord RecordOf(LogItem item, LogReadResponse page) => new()
    {
        Position = item.Position,
        Timestamp = new(item.Timestamp),
        Value = item.Value.Memory,
        HistoryId = page.Cursor?.HistoryId ?? 0,
    };

    // Such a call has used up its timeout, with pauses, so repeating it does not spin.
    private bool IsOutage(in RemoteResult<LogReadResponse> result) =>
        result is { IsCancelled: false, Failure: { } failure, Error: not { Reason: RejectReason.UnknownGroup } }
        && !caller.IsDisposed && FailureVerdict.Of(failure, result.Error, CallKind.Read).MayRetry;

    private LogReadRequest RequestOf(long from, ReadConsistency level)
    {
        LogReadRequest request = new() { Group = name, From = from, Level = Api.ReadConversions.BasicLevelOf(level) };
        if (start.Position > 0)
        {
            request.Cursor =
                new() { HistoryId = start.HistoryId, Position = start.Position, Timestamp = start.Timestamp.Value };
        }

        if (level.Level == Kv.ReadLevel.BoundedStaleness)
        {
            request.MaxStalenessMs = level.MaxStaleness.TotalMilliseconds;
        }

        return request;
    }

    private Exception FailureOf(in RemoteResult<LogReadResponse> result, long from, CancellationToken token) =>
        result.Error is { Reason: RejectReason.LogTrimmed } error
            ? new LogTrimmedException(name, from, error.FirstPosition)
            : RemoteOutcomes.OfFailedRead(result, name, token);
}
