using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Primitives;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Makes the unary calls of one log, and turns failures into the outcomes and exceptions of the embedded log.
/// </summary>
internal sealed class LogCalls(string name, RemoteCaller caller, WriteDurability durability = default)
{
    public async ValueTask<TResponse> ReadAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request, ReadConsistency level, LogStart start,
        CancellationToken token)
        where TResponse : class
    {
        var result = await caller.CallAsync(method, request, CallKinds.Of(level), token).ConfigureAwait(false);
        return result.Response ?? throw (Refusal(result, start) ?? RemoteOutcomes.OfFailedRead(result, name, token));
    }

    /// <summary>Changes a consumer or the retention.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public async ValueTask<TResponse> ControlAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request, LogStart start, CancellationToken token)
        where TResponse : class
    {
        var result = await caller.CallAsync(method, request, token).ConfigureAwait(false);
        if (result.Response is { } response)
        {
            // A refused retry does not show that nothing was stored.
            return result.MayHaveEntered && response is LogCommitResponse { Stored: false }
                ? throw new WriteFailedException(WriteOutcome.Indeterminate, default, "the claim ended during a retry")
                : response;
        }

        LogAppendResult failed = WriteFailure(result, start, token);
        throw new WriteFailedException(failed.Outcome, failed.Reason, failed.Detail);
    }

    /// <summary>Appends or trims, and then releases the pooled memory of the request.</summary>
    public async ValueTask<LogAppendResult> WriteAsync<TRequest>(
        IRemoteMethod<TRequest, LogWriteResponse> method, TRequest request, ReadOnlyMemory<byte> pooled,
        CancellationToken token)
    {
        var result = await caller.CallAsync(method, request, token).ConfigureAwait(false);
        PooledBuffer.Release(pooled);
        if (result.Response is not { } response)
        {
            return WriteFailure(result, default, token);
        }

        // A new history has forgotten the session, so its refusal says nothing about an earlier attempt.
        if (response.ConditionFailed && result.MayHaveEntered
            && request is LogAppendBatchRequest { HasExpectedHistoryId: true } batch
            && batch.ExpectedHistoryId != response.HistoryId)
        {
            return new() { Outcome = WriteOutcome.Indeterminate, Detail = "the log's history changed during a retry" };
        }

        return new()
        {
            Outcome = response.ConditionFailed ? WriteOutcome.ConditionFailed : WriteOutcome.Committed,
            Leader = RemoteOutcomes.LeaderOf(response.Header),
            Id = response.Header.Applied.ToLogId(),
            DataCopies = response.DataCopies,
            Durability = response.Header.Reached(durability),
            Position = response.Position,
            HistoryId = response.HistoryId,
            KeptThrough = response.KeptThrough,
            IsChained = response.Chained,
            MaxRecordBytes = response.MaxRecordBytes,
        };
    }

    private LogAppendResult WriteFailure<TResponse>(
        in RemoteResult<TResponse> result, LogStart start, CancellationToken token)
        where TResponse : class
    {
        KeyValueWriteResult failed =
            Refusal(result, start) is { } error ? throw error : RemoteOutcomes.OfFailedWrite(result, name, token);
        return new()
        {
            Outcome = failed.Outcome,
            Reason = failed.Reason,
            Detail = failed.Detail,
            Leader = failed.Leader,
            Id = failed.Id,
        };
    }

    private Exception? Refusal<TResponse>(in RemoteResult<TResponse> result, LogStart start)
        where TResponse : class => result switch
        {
            { MayHaveEntered: true } => null,
            { Error: { Reason: RejectReason.LogTrimmed } error } =>
                new LogTrimmedException(name, start.Position.GetValueOrDefault(), error.FirstPosition),
            { LackReason: { } reason } => new KeyValueStoreException(StoreError.UpgradePending, reason),
            _ => null,
        };
}
