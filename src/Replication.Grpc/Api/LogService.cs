using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Serving;
using Replication.Kv;
using Replication.Log;

namespace Replication.Grpc.Api;

/// <summary>Serves <c>replication.v1.Log</c>.</summary>
internal sealed class LogService(GroupCalls calls, TimeProvider time) : V1.Log.LogBase
{
    private const double MaxWaitMs = 60_000;
    private static readonly TimeSpan QuorumCheckInterval = TimeSpan.FromSeconds(2);

    public override Task<LogWriteResponse> Append(LogAppendRequest request, ServerCallContext context) => WriteAsync(
        request.Group, request.Request, request.Acknowledgement, request.GeoLink, context,
        log => log.CheckRecord(request.Value.Memory),
        log => log.AppendAsync(request.Value.Memory, context.RequestOf(request.Request), context.ShortWorkToken()));

    public override Task<LogWriteResponse> Trim(LogTrimRequest request, ServerCallContext context) => WriteAsync(
        request.Group, request.Request, request.Acknowledgement, request.GeoLink, context,
        _ => CheckPosition(request.Before),
        log => log.TrimAsync(request.Before, context.RequestOf(request.Request), context.ShortWorkToken()));

    public override Task<LogReadResponse> Read(LogReadRequest request, ServerCallContext context)
    {
        double maxWaitMs = Math.Clamp((context.Deadline - DateTime.UtcNow).TotalMilliseconds / 2, 0, MaxWaitMs);
        TimeSpan wait = TimeSpan.FromMilliseconds(Math.Min(request.WaitMs, maxWaitMs));
        return ReadAsync(Find(request.Group), request, wait, context.WorkToken());
    }

    public override async Task Subscribe(
        LogSubscribeRequest request, IServerStreamWriter<LogReadResponse> responseStream, ServerCallContext context)
    {
        ReplicatedLog log = Find(request.Group);
        CancellationToken token = context.WorkToken();
        LogReadRequest next = new()
        {
            From = request.From,
            Cursor = request.Cursor,
            Level = V1.ReadLevel.ConsistentPrefix,
            WaitMs = (uint)QuorumCheckInterval.TotalMilliseconds,
        };
        while (true)
        {
            LogReadResponse page = await ReadAsync(log, next, QuorumCheckInterval, token).ConfigureAwait(false);
            (next.From, next.Cursor) = (next.From + page.Records.Count, page.Cursor);

            // An idle log and a partitioned node look alike, but the latter cannot catch up with its cluster.
            next.WithinCluster = page.Records.Count == 0;
            if (page.Records.Count > 0)
            {
                await responseStream.WriteAsync(page, token).ConfigureAwait(false);
            }
        }
    }

    public override Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, ServerCallContext context)
    {
        ReplicatedLog log = Find(request.Group, WriteOutcome.Rejected);
        var open = context.Opener(request.Group, log.OpenSessionAsync, log.OpenBoundSessionAsync);
        return calls.OpenSessionAsync(request, open, context.WorkToken());
    }

    public override Task<CloseSessionResponse> CloseSession(CloseSessionRequest request, ServerCallContext context) =>
        calls.CloseSessionAsync(request, context.Closer(Find(request.Group).CloseSessionAsync), context.WorkToken());

    private static void CheckPosition(long position) => ArgumentOutOfRangeException.ThrowIfLessThan(position, 1);

    private static LogItem ItemOf(LogRecord record) => new()
    {
        Position = record.Position,
        Timestamp = record.Timestamp.Value,
        Value = ApiConversions.Wrap(record.Value),
    };

    private ReplicatedLog Find(string group, WriteOutcome outcome = WriteOutcome.Unspecified) =>
        calls.Find(group, "replicated log", outcome, host => host.FindLog(group));

    private ReadConsistency Validate(string group, LogReadRequest request)
    {
        ReadConsistency level = calls.ConsistencyOf(request.Level, group);
        calls.Validate(group, WriteOutcome.Unspecified, () =>
        {
            CheckPosition(request.From);
            level = request.HasMaxStalenessMs
                ? ReadConversions.ConsistencyOf(
                    V1.ReadLevel.BoundedStaleness, new() { MaxStalenessMs = request.MaxStalenessMs })
                : request.WithinCluster ? ReadConsistency.ConsistentPrefix : level;
        });
        return level;
    }

    private Task<LogReadResponse> ReadAsync(
        ReplicatedLog log, LogReadRequest request, TimeSpan wait, CancellationToken token) =>
        calls.RunAsync(log.Name, WriteOutcome.Unspecified, async () =>
        {
            ReadConsistency level = Validate(log.Name, request);
            LogCursor cursor = request.Cursor is { } at ? new(at.HistoryId, at.Position, new(at.Timestamp)) : default;
            await log.ReachAsync(cursor, token).ConfigureAwait(false);
            if (request.WithinCluster)
            {
                await log.Barrier.CatchUpAsync(mayUseLease: false, token).ConfigureAwait(false);
            }

            // A reader that waits for records also waits for a standby's first copy.
            long end = await log.GetEndAsync(level, needsData: request.WaitMs == 0, token).ConfigureAwait(false);
            if (request.From >= end && wait > TimeSpan.Zero)
            {
                end = await log.WaitForRecordAsync(request.From, wait, time, token).ConfigureAwait(false);
            }

            List<LogRecord> page = [];
            var (history, position, timestamp) = log.ReadPage(request.From, end, page, cursor);
            return new LogReadResponse
            {
                Records = { page.Select(ItemOf) },
                End = end,
                Cursor = new() { HistoryId = history, Position = position, Timestamp = timestamp.Value },
            };
        });

    private async Task<LogWriteResponse> WriteAsync(
        string group, RequestId? request, CopyRule? acknowledgement, string link, ServerCallContext context,
        Action<ReplicatedLog> check, Func<ReplicatedLog, ValueTask<LogAppendResult>> write)
    {
        ReplicatedLog log = Find(group, WriteOutcome.Rejected);
        if (calls.ValidateWrite(group, request, acknowledgement, () => check(log)) is { } rule)
        {
            log = log.WithAcknowledgement(rule);
        }

        if (link.Length > 0)
        {
            DurabilityLevel level = new() { GeoLink = link, Copies = acknowledgement };
            calls.Validate(group, WriteOutcome.Rejected, () => log = log.WithDurability(level.ToStore()));
            await calls.RequireLinkAsync(group, link, context.ShortWorkToken()).ConfigureAwait(false);
        }

        LogAppendResult result =
            await calls.RunAsync(group, WriteOutcome.Rejected, () => write(log)).ConfigureAwait(false);
        return new LogWriteResponse
        {
            Header = calls.ConfirmWrite(group, result.Outcome, result.Reason, result.Id, result.Leader),
            Position = result.Position,
            DataCopies = result.DataCopies,
        };
    }
}
