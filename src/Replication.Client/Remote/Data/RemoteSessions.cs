using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Opens and closes sessions. Both are retried like reads, because an unused session expires.</summary>
internal static class RemoteSessions
{
    public static async ValueTask<ClientSession> OpenSessionAsync(
        this RemoteCaller caller, IRemoteMethod<OpenSessionRequest, OpenSessionResponse> method, string group,
        TimeSpan? timeout, CancellationToken cancellationToken)
    {
        // On the wire 0 asks for the default. The node checks the bounds.
        long milliseconds = (long)(timeout?.TotalMilliseconds ?? 0);
        if (timeout is not null && milliseconds == 0)
        {
            throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "Timeout must be from 1 s to 365 days.");
        }

        OpenSessionRequest request = new() { Group = group, TimeoutMs = milliseconds };
        RemoteResult<OpenSessionResponse> result =
            await caller.CallAsync(method, request, cancellationToken).ConfigureAwait(false);
        return result.Response is { } response
            ? new ClientSession(response.SessionId, TimeSpan.FromMilliseconds(response.TimeoutMs))
            : throw RemoteOutcomes.OfFailedRead(result, group, cancellationToken);
    }

    public static async ValueTask<bool> CloseSessionAsync(
        this RemoteCaller caller, IRemoteMethod<CloseSessionRequest, CloseSessionResponse> method, string group,
        ClientSession session, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(session);
        CloseSessionRequest request = new() { Group = group, SessionId = session.Id };
        RemoteResult<CloseSessionResponse> result =
            await caller.CallAsync(method, request, cancellationToken).ConfigureAwait(false);
        return result.Response?.Closed ?? throw RemoteOutcomes.OfFailedRead(result, group, cancellationToken);
    }
}
