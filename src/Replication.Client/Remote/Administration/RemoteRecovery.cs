using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Calls <c>replication.v1.ClusterRecovery</c>. Thread-safe.</summary>
/// <remarks>An attempt has no timeout of its own, because a second one at another node would interrupt it.</remarks>
internal sealed class RemoteRecovery(RemoteCaller caller)
{
    public async Task<RecoverResponse> RecoverAsync(RecoverRequest request, CancellationToken token)
    {
        RemoteResult<RecoverResponse> result =
            await caller.WithoutAttemptTimeout()
                .CallAsync(ClusterMethods.Recover, request, token).ConfigureAwait(false);
        return result.Response ?? throw Failure(
            result with { MayHaveEntered = result.MayHaveEntered && request.AcceptDataLoss.Length > 0 }, token);
    }

    public async Task<CancelRecoveryResponse> CancelAsync(CancellationToken token)
    {
        RemoteResult<CancelRecoveryResponse> result =
            await caller.WithoutAttemptTimeout()
                .CallAsync(ClusterMethods.CancelRecovery, new(), token).ConfigureAwait(false);
        return result.Response ?? throw Failure(result, token);
    }

    private static Exception Failure<T>(RemoteResult<T> result, CancellationToken token)
        where T : class => result.LackReason is { } reason
        ? new ClusterException(ClusterError.Refused, reason)
        : RemoteOutcomes.OfFailedRead(result, "the cluster", token);
}
