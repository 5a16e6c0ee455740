using Grpc.Core;
using Replication.Errors;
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
            result, mayChange: request.AcceptDataLoss.Length > 0,
            "0.4. Send the request to a node, or use 'replication recover-quorum' for an older cluster.", token);
    }

    public async Task<CancelRecoveryResponse> CancelAsync(CancellationToken token)
    {
        RemoteResult<CancelRecoveryResponse> result =
            await caller.WithoutAttemptTimeout()
                .CallAsync(ClusterMethods.CancelRecovery, new(), token).ConfigureAwait(false);
        return result.Response ?? throw Failure(
            result, mayChange: true, "0.5. Upgrade the survivors, and send the request to one.", token);
    }

    private static Exception Failure<T>(RemoteResult<T> result, bool mayChange, string needed, CancellationToken token)
        where T : class
    {
        if (result.Failure?.StatusCode == StatusCode.Unimplemented)
        {
            return new ClusterException(
                ClusterError.Refused,
                $"The server at {result.Endpoint?.Address.Authority} is a gateway or runs a release before {needed}");
        }

        // The node that refuses knows only its own attempt.
        Exception error = RemoteOutcomes.OfFailedRead(result, "the cluster", token);
        return mayChange && result.MayHaveEntered && error is ClusterException refusal
            ? new ClusterException(
                refusal.Error,
                $"{refusal.Message} An earlier attempt of this command lost its node, and may have left a recovery "
                + "unfinished.")
            : error;
    }
}
