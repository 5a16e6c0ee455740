using System.Runtime.CompilerServices;
using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Kv;
using Replication.Log;

namespace Replication.Grpc.Remote;

/// <summary>Reads a log page by page. Committed records are the same everywhere, so any node may serve the next page.
/// </summary>
/// <remarks>The first page is an ordinary read, which chooses a node and meets the consistency level. That node then
/// streams the rest. If the stream ends for any reason, another ordinary read fails over or reports the error. A node
/// without streams is thus polled.</remarks>
internal sealed class RemoteLogReader(string name, RemoteCaller caller, LogCursor start = default)
{
    private const uint PollMs = 1000;
    private static readonly TimeSpan StreamRetryInterval = TimeSpan.FromMinutes(1);

    private readonly LastEvent _streamUnsupported = new(caller.Time);

    public IAsyncEnumerable<LogRecord> ReadAsync(long from, ReadConsistency consistency, CancellationToken token) =>
        RecordsOfAsync(ReadPagesAsync(from, consistency, CancellationToken.None), token);

    public IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken token) =>
        RecordsOfAsync(FollowPagesAsync(from, CancellationToken.None), token);

    private static async IAsyncEnumerable<LogRecord> RecordsOfAsync(
        IAsyncEnumerable<LogReadResponse> pages, [EnumeratorCancellation] CancellationToken token)
    {
        await foreach (LogReadResponse page in pages.WithCancellation(token).ConfigureAwait(false))
        {
            long historyId = page.Cursor?.HistoryId ?? 0;
            for (int i = 0; i < page.Records.Count; i++)
            {
                token.ThrowIfCancellationRequested();
                yield return page.Records[i].ToLog(historyId);
            }
        }
    }

    private static LogReadRequest After(LogReadRequest request, LogReadResponse page) =>
        new(request) { From = request.From + page.Records.Count, Cursor = page.Cursor };

    private async IAsyncEnumerable<LogReadResponse> ReadPagesAsync(
        long from, ReadConsistency consistency, [EnumeratorCancellation] CancellationToken token)
    {
        long? end = null;
        LogReadRequest request = RequestOf(from, consistency);
        do
        {
            CallKind kind = request.WithinCluster ? CallKind.Read : CallKinds.Of(consistency);
            var result = await caller.CallAsync(LogMethods.Read, request, kind, token).ConfigureAwait(false);
            LogReadResponse page = result.Response ?? throw FailureOf(result, request.From, token);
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
                continue;
            }

            while (page.Records is [.., var last] && last.Position >= end)
            {
                page.Records.RemoveAt(page.Records.Count - 1);
            }

            yield return page;
            await foreach (var next in StreamAsync(result.Endpoint!, request, end.Value, token).ConfigureAwait(false))
            {
                if (next.Records.Count == 0)
                {
                    break;
                }

                request = After(request, next);
                yield return next;
            }
        }
        while (request.From < end);
    }

    private async IAsyncEnumerable<LogReadResponse> FollowPagesAsync(
        long from, [EnumeratorCancellation] CancellationToken token)
    {
        LogReadRequest request = RequestOf(from, ReadConsistency.ConsistentPrefix);

        // The first call fails like any read, so that a wrong address does not look like an idle log.
        for (bool isFirst = true; ; isFirst = false)
        {
            // Without any wait, a standby would refuse the call until it has its first copy.
            request.WaitMs = isFirst ? 1 : PollMs;
            var result = await caller.CallAsync(LogMethods.Read, request, CallKind.LocalRead, token)
                .ConfigureAwait(false);
            if (!isFirst && IsOutage(result))
            {
                continue;
            }

            LogReadResponse page = result.Response ?? throw FailureOf(result, request.From, token);
            request = After(request, page);
            yield return page;
            var pages = StreamAsync(result.Endpoint!, request, long.MaxValue, token);
            await foreach (LogReadResponse next in pages.ConfigureAwait(false))
            {
                request = After(request, next);
                yield return next;
            }
        }
    }

    private async IAsyncEnumerable<LogReadResponse> StreamAsync(
        Endpoint node, LogReadRequest next, long end, [EnumeratorCancellation] CancellationToken token)
    {
        if (next.From >= end || _streamUnsupported.IsWithin(StreamRetryInterval))
        {
            yield break;
        }

        LogStreamRequest request = new() { Group = name, From = next.From, Cursor = next.Cursor, End = end };
        using LogPageStream stream = new(node.NextConnection(isPipelined: false), request, caller.Time);
        while (await stream.NextAsync(token).ConfigureAwait(false) is { } page)
        {
            node.Used.Record();
            yield return page;
            if (caller.IsDetour(name, node))
            {
                yield break;
            }
        }

        if (stream.Failure is { StatusCode: StatusCode.Unimplemented })
        {
            _streamUnsupported.Record();
        }
        else if (stream.Failure is { StatusCode: not StatusCode.Unauthenticated } failure && !caller.IsDisposed
            && FailureVerdict.Of(failure, ErrorDetails.Find(failure), CallKind.Read).MayRetry)
        {
            caller.StreamFailed(node, ErrorDetails.Find(failure));
        }
    }

    // Such a call has used up its timeout, with pauses, so repeating it does not spin.
    private bool IsOutage(in RemoteResult<LogReadResponse> result) =>
        result is { IsCancelled: false, Failure: { } failure, Error: not { Reason: RejectReason.UnknownGroup } }
        && !caller.IsDisposed && FailureVerdict.Of(failure, result.Error, CallKind.Read).MayRetry;

    private LogReadRequest RequestOf(long from, ReadConsistency level)
    {
        LogReadRequest request = new() { Group = name, From = from, Level = ReadConversions.BasicLevelOf(level) };
        if (start.Position > 0)
        {
            request.Cursor = start.ToApi();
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
