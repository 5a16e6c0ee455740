using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Remote;

using RequestId = Replication.Grpc.Api.V1.RequestId;

/// <summary>A client's retry loop whose attempts a test can lose, delay or fail.</summary>
internal sealed class LossyClient : IDisposable
{
    private readonly EndpointSet _endpoints;
    private readonly EndpointSelector _selector;
    private readonly RemoteCaller _caller;

    public LossyClient(Uri node, TimeProvider? clock = null)
    {
        (TimeSpan patience, TimeProvider time) = (Wait.Patience, clock ?? TimeProvider.System);
        ReplicationClientOptions options =
            new() { Endpoints = { node }, DiscoverMembers = false, ConnectTimeout = patience };
        _endpoints = new(options, time, NullLogger.Instance, HostResolver.Default);
        _selector = new(_endpoints, time);
        _caller = new(_endpoints, _selector, patience, patience, time);
    }

    /// <summary>Gets the stamp of the latest attempt.</summary>
    public RequestId? Stamp { get; private set; }

    public StampSource Stamps => _endpoints.Stamps;

    public RemoteCaller Caller => _caller;

    public static CallException Reset() => new(StatusCode.Unavailable, "The connection was reset.");

    /// <summary>Makes a call. <c>attempt</c> gets what sends the request, and throws to fail the attempt.</summary>
    public Task<RemoteResult<TResponse>> CallAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request,
        Func<Func<Task<TResponse>>, Task<TResponse>> attempt)
        where TResponse : class =>
        _caller.CallAsync(new Scripted<TRequest, TResponse>(this, method, attempt), request, default);

    /// <summary>Makes a call whose first successful response is lost.</summary>
    public Task<RemoteResult<TResponse>> LoseResponseAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request, Func<Task>? meanwhile = null)
        where TResponse : class
    {
        int responses = 0;
        return CallAsync(method, request, async send =>
        {
            TResponse response = await send();
            if (++responses == 1)
            {
                await (meanwhile?.Invoke() ?? Task.CompletedTask);
                throw Reset();
            }

            return response;
        });
    }

    public void Dispose()
    {
        _selector.Dispose();
        _endpoints.Dispose();
    }

    private sealed class Scripted<TRequest, TResponse>(
        LossyClient client, IRemoteMethod<TRequest, TResponse> method,
        Func<Func<Task<TResponse>>, Task<TResponse>> attempt) : IRemoteMethod<TRequest, TResponse>
    {
        public RemoteMethod Descriptor => method.Descriptor;

        public bool TakesStamps => method.TakesStamps;

        public CallKind KindOf(TRequest request) => method.KindOf(request);

        public TRequest WithStamp(TRequest request, RequestId? stamp, bool wasSent) =>
            method.WithStamp(request, client.Stamp = stamp, wasSent);

        public ResponseHeader? HeaderOf(TResponse response) => method.HeaderOf(response);

        public int SizeOf(TRequest request) => method.SizeOf(request);

        public bool IsPipelined(TRequest request, int bytes) => method.IsPipelined(request, bytes);

        public ValueTask<TResponse> CallAsync(
            NodeConnection node, TRequest request, bool isPipelined, CallLimits options) =>
            new(attempt(() => method.CallAsync(node, request, isPipelined, options).AsTask()));
    }
}
