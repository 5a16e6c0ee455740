namespace Replication.Grpc.Remote;

/// <summary>Calls of which only so many may run at once.</summary>
internal static class PermitCalls
{
    /// <summary>Makes a call once it has a permit. The wait is part of the call's time.</summary>
    public static async Task<RemoteResult<TResponse>> CallInTurnAsync<TRequest, TResponse>(
        this RemoteCaller caller, SemaphoreSlim permits, IRemoteMethod<TRequest, TResponse> method, TRequest request,
        CancellationToken cancellationToken)
        where TResponse : class
    {
        long start = caller.Time.GetTimestamp();

        // A call that is sent with almost no time left only adds load.
        if (!await permits.WaitAsync(caller.CallTimeout * 0.8, cancellationToken).ConfigureAwait(false))
        {
            return default(RemoteResult<TResponse>)
                .NotSent("Earlier calls of this client still wait for the store. Retry with backoff.");
        }

        try
        {
            return await caller.StartedAt(start).CallAsync(method, request, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            permits.Release();
        }
    }
}
