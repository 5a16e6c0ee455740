using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Raft.Primitives;
using WireReason = Replication.Grpc.Api.V1.RejectReason;

namespace Replication.Grpc.Remote;

/// <summary>Says in the words of the store how a remote call ended.</summary>
internal static class RemoteOutcomes
{
    /// <summary>A failure says nothing about an attempt whose reply was lost.</summary>
    public const string MayHaveChanged = "An attempt was not confirmed, so the change may have taken effect.";

    /// <summary>Gets the server's explanation of a refusal.</summary>
    public static string DetailOf<TResponse>(in RemoteResult<TResponse> result)
        where TResponse : class => result.Failure?.Status.Detail + CaveatOf(result);

    /// <param name="response">The answer.</param>
    /// <param name="batchCount">How many operations the batch had, whose results may be trimmed; 0 for other
    /// writes.</param>
    public static KeyValueWriteResult ToStore(WriteResponse response, int batchCount)
    {
        WriteOutcome outcome = (WriteOutcome)response.Outcome;
        int count = Math.Max(response.Results.Count, outcome == WriteOutcome.Committed ? batchCount : 0);
        KeyValueOperationResult[] operations = count == 0 ? [] : new KeyValueOperationResult[count];
        for (int i = 0; i < response.Results.Count; i++)
        {
            OperationResult result = response.Results[i];
            operations[i] = new KeyValueOperationResult
            {
                Found = result.Found,
                Value = result.Value.Memory,
                Version = new LogIndex(result.Version),
            };
        }

        return new KeyValueWriteResult
        {
            Outcome = outcome,
            Leader = LeaderOf(response.Header),
            Id = response.Position.ToLogId(),
            DataCopies = response.DataCopies,
            Operations = operations,
            FailedAt = outcome == WriteOutcome.ConditionFailed ? response.FailedAt : -1,
            Failure = (KeyValueFailure)response.Failure,
            Position = response.Header.Position,
            Node = new NodeId(response.Header.NodeId),
        };
    }

    public static NodeId LeaderOf(ResponseHeader header) => new(header.Leader?.NodeId ?? header.NodeId);

    public static KeyValueWriteResult OfFailedWrite<TResponse>(
        in RemoteResult<TResponse> result, string group, CancellationToken cancellationToken)
        where TResponse : class
    {
        string? detail = result.FailureText;
        if (result.MayHaveEntered)
        {
            // Also if the last attempt was rejected: an earlier one may stand in a log.
            detail = result.Error is { Outcome: Api.V1.WriteOutcome.Rejected }
                ? $"{detail}. That concerns only the last attempt"
                : detail;
            return Result(WriteOutcome.Indeterminate, RejectReason.None, result.Error, detail);
        }

        if (result.IsCancelled)
        {
            throw new OperationCanceledException("The write was cancelled before it was sent.", cancellationToken);
        }

        ThrowIfMistake(result.Failure?.Status.Detail, result.Error, group);
        if (result.Error is null && result.Failure is { WasNeverSent: false } failure)
        {
            throw new ReplicationException($"The write to '{group}' was refused: {failure.Message}.", failure);
        }

        return Result(WriteOutcome.Rejected, ReasonOf(result.Error), result.Error, detail);
    }

    public static Exception OfFailedRead<TResponse>(
        in RemoteResult<TResponse> result, string group, CancellationToken cancellationToken)
        where TResponse : class
    {
        if (result.IsCancelled)
        {
            return new OperationCanceledException("The read was cancelled.", cancellationToken);
        }

        string detail = result.FailureText ?? "timed out before the first attempt";
        ThrowIfMistake(DetailOf(result), result.Error, group);
        bool isRefused = result.Failure is { } failure
            && !FailureVerdict.Of(failure, result.Error).IsTemporary;
        if (isRefused && result.Error is null)
        {
            return new ReplicationException(
                $"The call to '{group}' was refused: {detail}.{CaveatOf(result)}", result.Failure!);
        }

        return new QuorumUnavailableException(
            isRefused
                ? $"The call to '{group}' was refused: {detail}.{CaveatOf(result)}"
                : $"No node could answer for '{group}' in time; last error: {detail}. Check the endpoints, and "
                    + $"that a majority of the nodes is running.{CaveatOf(result)}",
            ReasonOf(result.Error),
            new NodeId(result.Error?.Leader?.NodeId ?? 0))
        {
            IsNodeStarting = result.Error?.Reason == WireReason.Starting,
        };
    }

    private static string CaveatOf<TResponse>(in RemoteResult<TResponse> result)
        where TResponse : class => result.MayHaveEntered ? $" {MayHaveChanged}" : "";

    private static void ThrowIfMistake(string? detail, ReplicationError? error, string group)
    {
        if (Denials.Find(error, detail) is { } denial)
        {
            throw denial;
        }

        if ((ClusterError?)error?.ClusterError is { } refusal and not ClusterError.None)
        {
            throw new ClusterException(Enum.IsDefined(refusal) ? refusal : ClusterError.None, detail ?? "");
        }

        if (error is { Partitions: > 0 })
        {
            throw new PartitionedNameException(error.Group, error.Partitions);
        }

        switch (error?.Reason)
        {
            case WireReason.StoreError:
                StoreError code = (StoreError)error.StoreError;
                throw new KeyValueStoreException(Enum.IsDefined(code) ? code : StoreError.None, detail ?? "")
                {
                    AvailableRevision = error.AvailableRevision,
                    Staleness = error.StalenessKnown ? Durations.FromMs(error.StalenessMs) : null,
                    IndexName = error.IndexName.Length > 0 ? error.IndexName : null,
                };
            case WireReason.NotPrimary:
                throw new NotPrimaryException(detail ?? "", error.PrimaryEndpoints.Map(address => new Uri(address)));
            case WireReason.InvalidArgument:
                throw new ArgumentException(detail);
            case WireReason.UnknownGroup:
                throw new GroupNotFoundException(
                    group,
                    $"There is no group '{group}': {detail} Correct the name, or create it first: "
                    + "'replication store create' adds a store or log. If it exists, check that you do not open a log "
                    + "as a store, or a store as a log.")
                {
                    IsUnknownToCluster = true,
                };
        }
    }

    /// <summary>
    /// Reasons that only the service knows (a node failed, starting, not reached) mean for a client: no quorum for it.
    /// </summary>
    private static RejectReason ReasonOf(ReplicationError? error) =>
        error is { Reason: > WireReason.None and < WireReason.UnknownGroup } ? (
            RejectReason)error.Reason : RejectReason.NoQuorum;

    private static KeyValueWriteResult Result(
        WriteOutcome outcome, RejectReason reason, ReplicationError? error, string? detail) => new()
        {
            Outcome = outcome,
            Reason = reason,
            Leader = new NodeId(error?.Leader?.NodeId ?? 0),
            Id = error?.Position.ToLogId() ?? default,
            Node = new NodeId(error?.NodeId ?? 0),
            Operations = new NoResults<KeyValueOperationResult>(detail),
            FailedAt = -1,
        };
}
