using System.Runtime.CompilerServices;
using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Invoking;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Reads a log page by page. Committed records are the same everywhere, so any node may serve the next page.
/// </summary>
/// <remarks>The first page is an ordinary read, which chooses a node and meets the consistency level. That node then
/// streams the rest. If the stream ends for any reason, another ordinary read fails over or reports the error.
/// </remarks>
internal sealed class RemoteLogReader(string name, RemoteCaller caller, ReaderPosition start)
{
    private const uint PollMs = 1000;

    public IAsyncEnumerable<LogRecord> ReadAsync(ReadConsistency consistency, CancellationToken token) =>
        RecordsOfAsync(ReadPagesAsync(consistency, CancellationToken.None), token);

    public IAsyncEnumerable<LogRecord> SubscribeAsync(CancellationToken token) =>
        RecordsOfAsync(FollowPagesAsync(CancellationToken.None), token);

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

    private static ReaderPosition After(ReaderPosition position, LogReadResponse page) =>
        position.Advance(page.Records.Count, page.Cursor?.ToLog());

    private async IAsyncEnumerable<LogReadResponse> ReadPagesAsync(
        ReadConsistency consistency, [EnumeratorCancellation] CancellationToken token)
    {
        long? end = null;
        (ReaderPosition position, bool hasLagged) = (start, false);
        do
        {
            LogReadRequest request = RequestOf(position, hasLagged ? ReadConsistency.Linearizable : consistency);
            if (hasLagged)
            {
                request.WithinCluster = true;
            }

            CallKind kind = hasLagged ? CallKind.Read : CallKinds.Of(consistency);
            var result = await caller.CallAsync(LogMethods.Read, request, kind, token).ConfigureAwait(false);
            LogReadResponse page = result.Response ?? throw FailureOf(result, position.Next, token);
            end ??= page.End;
            position = After(position, page);
            if (page.Records.Count == 0 && position.Next < end)
            {
                if (hasLagged || consistency == ReadConsistency.Linearizable)
                {
                    throw new ReplicationException(
                        $"The end of log '{name}' moved back from {end} to {page.End} during the read. Check that "
                        + "all endpoints belong to one cluster, and whether it has failed back.");
                }

                // The read has moved to a node that lags, and waits for it to catch up.
                hasLagged = true;
                continue;
            }

            while (page.Records is [.., var last] && last.Position >= end)
            {
                page.Records.RemoveAt(page.Records.Count - 1);
            }

            yield return page;
            await foreach (var next in StreamAsync(result.Endpoint!, position, end.Value, token).ConfigureAwait(false))
            {
                if (next.Records.Count == 0)
                {
                    break;
                }

                position = After(position, next);
                yield return next;
            }
        }
        while (position.Next < end);
    }

    private async IAsyncEnumerable<LogReadResponse> FollowPagesAsync([EnumeratorCancellation] CancellationToken token)
    {
        ReaderPosition position = start;

        // The first call fails like any read, so that a wrong address does not look like an idle log.
        for (bool isFirst = true; ; isFirst = false)
        {
            LogReadRequest request = RequestOf(position, ReadConsistency.ConsistentPrefix);

            // Without any wait, a standby would refuse the call until it has its first copy.
            request.WaitMs = isFirst ? 1 : PollMs;
            var result = await caller.CallAsync(LogMethods.Read, request, CallKind.LocalRead, token)
                .ConfigureAwait(false);
            if (!isFirst && IsOutage(result))
            {
                continue;
            }

            LogReadResponse page = result.Response ?? throw FailureOf(result, position.Next, token);
            position = After(position, page);
            yield return page;
            var pages = StreamAsync(result.Endpoint!, position, long.MaxValue, token);
            await foreach (LogReadResponse next in pages.ConfigureAwait(false))
            {
                position = After(position, next);
                yield return next;
            }
        }
    }

    private async IAsyncEnumerable<LogReadResponse> StreamAsync(
        Endpoint node, ReaderPosition from, long end, [EnumeratorCancellation] CancellationToken token)
    {
        if (from.Next >= end)
        {
            yield break;
        }

        LogStreamRequest request = new() { Group = name, From = from.Next, Cursor = from.Cursor?.ToApi(), End = end };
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

        if (stream.Failure is { StatusCode: not StatusCode.Unauthenticated } failure && !caller.IsDisposed
            && FailureVerdict.Of(failure, ErrorDetails.Find(failure)).IsTemporary)
        {
            caller.StreamFailed(node, ErrorDetails.Find(failure));
        }
    }

    // Such a call has used up its timeout, with pauses, so repeating it does not spin.
    private bool IsOutage(in RemoteResult<LogReadResponse> result) =>
        result is { IsCancelled: false, Failure: { } failure, Error: not { Reason: RejectReason.UnknownGroup } }
        && !caller.IsDisposed && FailureVerdict.Of(failure, result.Error).IsTemporary;

    private LogReadRequest RequestOf(ReaderPosition from, ReadConsistency level)
    {
        LogReadRequest request = new()
        {
            Group = name,
            From = from.Next,
            Cursor = from.Cursor is { Position: > 0 } cursor ? cursor.ToApi() : null,
            Level = ReadConversions.BasicLevelOf(level),
        };
        if (level.Level == Replication.ReadLevel.BoundedStaleness)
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
