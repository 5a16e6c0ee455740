using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Serving;
using Replication.Primitives;
using WriteStamp = Replication.Sessions.WriteStamp;

namespace Replication.Grpc.Api;

using CopyRule = Replication.Grpc.Api.V1.CopyRule;
using RequestId = Replication.Grpc.Api.V1.RequestId;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.Log</c>.</summary>
internal sealed class LogService(GroupCalls calls, TimeProvider time) : V1.Log.LogBase
{
    private const double MaxWaitMs = 60_000;

    public override async Task<LogWriteResponse> Append(LogAppendRequest request, ServerCallContext context)
    {
        ReadOnlyMemory<byte> value = request.Value.Memory;
        LogWriteResponse response = await WriteAsync(
            request.Group, request.Request, request.Acknowledgement, request.GeoLink, request.Fallback, context,
            log => log.CheckRecord(value),
            log => log.TryAppendAsync(value, context.RequestOf(request.Request), context.ShortWorkToken()))
            .ConfigureAwait(false);

        // After a failure, the request may still be forwarded.
        PooledBuffer.Release(value);
        return response;
    }

    public override async Task<LogWriteResponse> AppendBatch(LogAppendBatchRequest request, ServerCallContext context)
    {
        (string group, CancellationToken token) = (request.Group, context.ShortWorkToken());
        ReplicatedLog log = await FindForWriteAsync(group, request.Durability, token).ConfigureAwait(false);
        IReadOnlyList<LogMessage> records = request.Encoded ?? request.Records.Map(item => item.ToLog());
        LogAppendCondition condition = new()
        {
            ExpectedPosition = request.HasExpectedPosition ? request.ExpectedPosition : null,
            ExpectedHistoryId = request.HasExpectedHistoryId ? request.ExpectedHistoryId : null,
            IsChained = request.Chained,
        };
        calls.ValidateWrite(group, request.Request, rule: null, () => log.CheckBatch(records, condition));
        LogAppendResult result = await calls.RunAsync(
            group, WriteOutcome.Rejected,
            () => log.TryAppendBatchAsync(records, condition, context.RequestOf(request.Request), token))
            .ConfigureAwait(false);
        LogWriteResponse response = ResponseOf(group, result, request.Durability?.Fallback);
        (records as IDisposable)?.Dispose();
        return response;
    }

    public override Task<LogWriteResponse> Trim(LogTrimRequest request, ServerCallContext context) => WriteAsync(
        request.Group, request.Request, request.Acknowledgement, request.GeoLink, request.Fallback, context,
        _ => CheckPosition(request.Before),
        log => log.TryTrimAsync(request.Before, context.RequestOf(request.Request), context.ShortWorkToken()));

    public override Task<LogReadResponse> Read(LogReadRequest request, ServerCallContext context)
    {
        double maxWaitMs = Math.Clamp((context.Deadline - DateTime.UtcNow).TotalMilliseconds / 2, 0, MaxWaitMs);
        TimeSpan wait = TimeSpan.FromMilliseconds(Math.Min(request.WaitMs, maxWaitMs));
        return ReadAsync(Find(request.Group), request, wait, context.WorkToken());
    }

    public override Task Subscribe(
        LogSubscribeRequest request, IServerStreamWriter<LogReadResponse> responseStream, ServerCallContext context) =>
        StreamAsync(
            new() { Group = request.Group, From = request.From, Cursor = request.Cursor }, responseStream,
            hasHeartbeats: false, context);

    public override Task ReadStream(
        LogStreamRequest request, IServerStreamWriter<LogReadResponse> responseStream, ServerCallContext context) =>
        context.ResetOnStopAsync(StreamAsync(request, responseStream, hasHeartbeats: true, context));

    public override Task<LogInfoResponse> GetInfo(LogInfoRequest request, ServerCallContext context) =>
        calls.RunCheckedAsync(request.Group, WriteOutcome.Unspecified, async () =>
        {
            ReadConsistency level =
                LevelOf(request.Group, request.Level, request.HasMaxStalenessMs ? request.MaxStalenessMs : null);
            return (await Find(request.Group).GetInfoAsync(level, context.WorkToken()).ConfigureAwait(false)).ToApi();
        });

    public override Task<LogReadCursor> Seek(LogSeekRequest request, ServerCallContext context) =>
        calls.RunCheckedAsync(request.Group, WriteOutcome.Unspecified, async () =>
        {
            ReadConsistency level =
                LevelOf(request.Group, request.Level, request.HasMaxStalenessMs ? request.MaxStalenessMs : null);
            return (await Find(request.Group).SeekAsync(request.Start.ToLog(), level, context.WorkToken())
                .ConfigureAwait(false)).ToApi();
        });

    public override Task<LogSetRetentionResponse> SetRetention(
        LogSetRetentionRequest request, ServerCallContext context) =>
        SetRetentionAsync(request, stamp: null, context);

    public Task<LogSetRetentionResponse> SetRetentionAsync(
        LogSetRetentionRequest request, WriteStamp? stamp, ServerCallContext context) =>
        ControlAsync(request.Group, request.Durability, stamp, context, async (log, token) =>
        {
            await log.SetRetentionAsync(request.Retention.ToLog(), token).ConfigureAwait(false);
            return new LogSetRetentionResponse();
        });

    public override Task<LogClaimResponse> ClaimConsumer(LogClaimRequest request, ServerCallContext context) =>
        ControlAsync(request.Group, request.Durability, stamp: null, context, async (log, token) =>
        {
            LogConsumerClaim? claim = await log.ClaimConsumerAsync(
                request.Consumer, request.Instance, Durations.FromMs(request.TimeoutMs), request.Start.ToLog(), token)
                .ConfigureAwait(false);
            return new LogClaimResponse { Claim = claim?.ToApi() };
        });

    public override Task<LogCommitResponse> CommitConsumer(LogCommitRequest request, ServerCallContext context) =>
        ControlAsync(request.Group, request.Durability, stamp: null, context, async (log, token) =>
        {
            LogClaim claim = request.Claim ?? throw new ArgumentException("Send the claim that ClaimConsumer gave.");
            bool isStored = await log.CommitConsumerAsync(claim.ToLog(), request.Cursor.ToLog(), request.Release, token)
                .ConfigureAwait(false);
            return new LogCommitResponse { Stored = isStored };
        });

    public override Task<LogConsumerResponse> ResetConsumer(
        LogResetConsumerRequest request, ServerCallContext context) =>
        ResetConsumerAsync(request, stamp: null, context);

    public Task<LogConsumerResponse> ResetConsumerAsync(
        LogResetConsumerRequest request, WriteStamp? stamp, ServerCallContext context) =>
        ControlAsync(request.Group, request.Durability, stamp, context, async (log, token) => new LogConsumerResponse
        {
            Found = await log.ResetConsumerAsync(request.Consumer, request.Start.ToLog(), token).ConfigureAwait(false),
        });

    public override Task<LogConsumerResponse> DeleteConsumer(
        LogDeleteConsumerRequest request, ServerCallContext context) =>
        DeleteConsumerAsync(request, stamp: null, context);

    public Task<LogConsumerResponse> DeleteConsumerAsync(
        LogDeleteConsumerRequest request, WriteStamp? stamp, ServerCallContext context) =>
        ControlAsync(request.Group, request.Durability, stamp, context, async (log, token) => new LogConsumerResponse
        {
            Found = await log.DeleteConsumerAsync(request.Consumer, token).ConfigureAwait(false),
        });

    public override Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, ServerCallContext context)
    {
        ReplicatedLog log = Find(request.Group, WriteOutcome.Rejected);
        var open = context.Opener(request.Group, log.OpenSessionAsync);
        return calls.OpenSessionAsync(request, open, context.WorkToken());
    }

    public override Task<CloseSessionResponse> CloseSession(CloseSessionRequest request, ServerCallContext context) =>
        calls.CloseSessionAsync(request, context.Closer(Find(request.Group).CloseSessionAsync), context.WorkToken());

    private static void CheckPosition(long position) => ArgumentOutOfRangeException.ThrowIfLessThan(position, 1);

    private ReplicatedLog Find(string group, WriteOutcome outcome = WriteOutcome.Unspecified) =>
        calls.Find(group, "replicated log", outcome, host => host.FindLog(group));

    private async ValueTask<ReplicatedLog> FindForWriteAsync(
        string group, DurabilityLevel? level, CancellationToken token)
    {
        ReplicatedLog log = Find(group, WriteOutcome.Rejected);
        if (level is not null)
        {
            calls.Validate(group, WriteOutcome.Rejected, () => log = log.WithDurability(level.ToStore()));
            await calls.RequireLinkAsync(group, level, token).ConfigureAwait(false);
        }

        return log;
    }

    private ReadConsistency LevelOf(string group, V1.ReadLevel level, double? maxStalenessMs)
    {
        ReadConsistency basic = calls.ConsistencyOf(level, group);
        return maxStalenessMs is double bound
            ? ReadConversions.ConsistencyOf(V1.ReadLevel.BoundedStaleness, new() { MaxStalenessMs = bound })
            : basic;
    }

    private ReadConsistency Validate(string group, LogReadRequest request)
    {
        ReadConsistency level = default;
        calls.Validate(group, WriteOutcome.Unspecified, () =>
        {
            CheckPosition(request.From);
            level = LevelOf(group, request.Level, request.HasMaxStalenessMs ? request.MaxStalenessMs : null);
        });
        return request.WithinCluster ? ReadConsistency.ConsistentPrefix : level;
    }

    private Task<bool> StreamAsync(
        LogStreamRequest request, IServerStreamWriter<LogReadResponse> pages, bool hasHeartbeats,
        ServerCallContext context) => calls.RunAsync(request.Group, WriteOutcome.Unspecified, async () =>
        {
            LogStreamer streamer = new(Find(request.Group), request, CallMemory.Of(context).Response, time);
            calls.Validate(request.Group, WriteOutcome.Unspecified, () => CheckPosition(request.From));
            await streamer.RunAsync(pages, hasHeartbeats, context.WorkToken()).ConfigureAwait(false);
            return true;
        });

    private async Task<T> ControlAsync<T>(
        string group, DurabilityLevel? level, WriteStamp? stamp, ServerCallContext context,
        Func<ReplicatedLog, CancellationToken, ValueTask<T>> write)
    {
        CancellationToken token = context.ShortWorkToken();
        ReplicatedLog log = (await FindForWriteAsync(group, level, token).ConfigureAwait(false))
            .WithStamp(stamp ?? WriteStamp.Unstamped);
        return await calls.RunCheckedAsync(group, WriteOutcome.Rejected, () => write(log, token)).ConfigureAwait(false);
    }

    private Task<LogReadResponse> ReadAsync(
        ReplicatedLog log, LogReadRequest request, TimeSpan wait, CancellationToken token) =>
        calls.RunAsync(log.Name, WriteOutcome.Unspecified, async () =>
        {
            ReadConsistency level = Validate(log.Name, request);
            LogCursor cursor = request.Cursor.ToLog();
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
            cursor = log.ReadPage(request.From, end, page, cursor);
            return new LogReadResponse
            {
                Records = { page.Select(record => record.ToApi()) },
                End = end,
                Cursor = cursor.ToApi(),
            };
        });

    private async Task<LogWriteResponse> WriteAsync(
        string group, RequestId? request, CopyRule? acknowledgement, string link, DurabilityLevel? fallback,
        ServerCallContext context, Action<ReplicatedLog> check, Func<ReplicatedLog, ValueTask<LogAppendResult>> write)
    {
        ReplicatedLog log = Find(group, WriteOutcome.Rejected);
        if (calls.ValidateWrite(group, request, acknowledgement, () => check(log)) is { } rule)
        {
            log = log.WithAcknowledgement(rule);
        }

        if (link.Length > 0 || fallback is not null)
        {
            DurabilityLevel level = new() { GeoLink = link, Copies = acknowledgement, Fallback = fallback };
            calls.Validate(group, WriteOutcome.Rejected, () => log = log.WithDurability(level.ToStore()));
            await calls.RequireLinkAsync(group, level, context.ShortWorkToken()).ConfigureAwait(false);
        }

        LogAppendResult result =
            await calls.RunAsync(group, WriteOutcome.Rejected, () => write(log)).ConfigureAwait(false);
        return ResponseOf(group, result, fallback);
    }

    private LogWriteResponse ResponseOf(string group, LogAppendResult result, DurabilityLevel? fallback) => new()
    {
        Header = calls.ConfirmWrite(group, result.Outcome, result.Reason, result.Id, result.Leader, null, result.Detail)
            .Reaching(result.Durability, fallback),
        Position = result.Position,
        DataCopies = result.DataCopies,
        ConditionFailed = result.Outcome == Replication.WriteOutcome.ConditionFailed,
        HistoryId = result.HistoryId,
        KeptThrough = result.KeptThrough,
        Chained = result.IsChained,
        MaxRecordBytes = result.MaxRecordBytes,
    };
}
