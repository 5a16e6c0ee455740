using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Calls <c>replication.v1.ClusterRecovery</c>. Thread-safe.</summary>
internal sealed class RemoteRecovery(RemoteCaller caller)
{
    public async Task<RecoverResponse> RecoverAsync(RecoverRequest request, CancellationToken token)
    {
        // A second attempt at another node would interrupt the first.
        RemoteResult<RecoverResponse> result =
            await caller.WithoutAttemptTimeout()
                .CallAsync(ClusterMethods.Recover, request, token).ConfigureAwait(false);
        return result.Response ?? throw (result.Failure?.StatusCode == StatusCode.Unimplemented
            ? new ClusterException(
                ClusterError.Refused,
                $"The server at {result.Endpoint?.Address.Authority} is a gateway or runs a release before 0.4. Send "
                + "the request to a node, or use 'replication recover-quorum' for an older cluster.")
            : RemoteOutcomes.OfFailedRead(result, "the cluster", token));
    }
}
