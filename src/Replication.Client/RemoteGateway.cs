using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Gateways;
using Replication.Grpc.Remote;

namespace Replication;

/// <summary>Reads from a gateway with coverage and optional partial results. Thread-safe.</summary>
/// <remarks>Failures are those of <see cref="RemoteKeyValueStore"/>. Each attempt may take the whole
/// <see cref="ReplicationClientOptions.CallTimeout"/>, so that the gateway can wait for a source to time out.</remarks>
public sealed class RemoteGateway
{
    private readonly string _store;
    private readonly RemoteCaller _caller;
    private readonly TimeSpan _timeout;

    internal RemoteGateway(string store, RemoteCaller caller, TimeSpan timeout) =>
        (_store, _caller, _timeout) = (store, caller, timeout);

    /// <summary>Reads a key. With partial results, "not found" holds only if the coverage has no gap.</summary>
    public async ValueTask<GatewayResult<KeyValueReadResult>> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, GatewayPartialResults partial = default,
        CancellationToken cancellationToken = default)
    {
        GetRequest request = ReadRequests.Get(_store, key, consistency);
        request.PartialResults = (PartialResults)partial;
        GetResponse response = await CallAsync(KeyValueMethods.Get, request, cancellationToken).ConfigureAwait(false);
        return new(response.ToStore(), response.Coverage.Map(CoverageConversions.ToStore));
    }

    /// <summary>Reads one page. Continue with <see cref="RangeQuery.ContinueAfter"/>.</summary>
    public async ValueTask<GatewayResult<KeyValuePage>> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, GatewayPartialResults partial = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        RangeRequest request = ReadRequests.Range(_store, query, consistency);
        request.PartialResults = (PartialResults)partial;
        ScanResponse response = await CallAsync(
            KeyValueMethods.Range, request, cancellationToken)
            .ConfigureAwait(false);
        return new(response.ToStore(), response.Coverage.Map(CoverageConversions.ToStore));
    }

    /// <summary>Asks how the gateway would read a key. With a policy, this needs the admin right.</summary>
    public async ValueTask<string> ExplainAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ExplainResponse response = await CallAsync(
            StoreMethods.Explain, ReadRequests.Get(_store, key, consistency), cancellationToken)
            .ConfigureAwait(false);
        return response.Plan;
    }

    private async Task<TResponse> CallAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request, CancellationToken token)
        where TResponse : class
    {
        long start = _caller.Time.GetTimestamp();
        Attempt<TRequest, TResponse> attempt = new(method, () => _timeout - _caller.Time.GetElapsedTime(start));
        var result = await _caller.CallAsync(attempt, request, token).ConfigureAwait(false);
        return result.Response ?? throw (result.Failure?.StatusCode == global::Grpc.Core.StatusCode.Unimplemented
            ? new ArgumentException("The server is not a gateway. Give the address of 'replication gateway'.")
            : RemoteOutcomes.OfFailedRead(result, _store, token));
    }

    private sealed class Attempt<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, Func<TimeSpan> timeLeft)
        : IRemoteMethod<TRequest, TResponse>
        where TResponse : class
    {
        public RemoteMethod Descriptor => method.Descriptor;

        public ValueTask<TResponse> CallAsync(
            NodeConnection node, TRequest request, bool isPipelined, CallLimits options)
        {
            TimeSpan left = timeLeft();
            options = left > options.Timeout ? options with { Timeout = left } : options;
            return method.CallAsync(node, request, isPipelined: false, options);
        }
    }
}
