using System.Net;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Grpc.Wire;
using static Grpc.Health.V1.Health;
using static Replication.Grpc.Api.V1.KeyValue;
using static Replication.Grpc.Api.V1.Log;
using static Replication.Grpc.Api.V1.Membership;
using static Replication.Grpc.Api.V1.StateMachine;

namespace Replication.Grpc.Calls;

/// <summary>Starts a unary call on one of a channel's stubs.</summary>
internal delegate AsyncUnaryCall<TResponse> UnaryMethod<TRequest, TResponse>(
    NodeChannel channel, TRequest request, CallOptions options);

/// <summary>The gRPC channel and stubs for one address. Thread-safe.</summary>
/// <remarks>The channel has no retry policy: only the caller knows whether a write may be sent twice.</remarks>
internal sealed class NodeChannel : IDisposable
{
    private static readonly TimeSpan ConfirmTimeout = TimeSpan.FromMinutes(1);

    private readonly GrpcChannel _channel;
    private readonly TimeProvider _time;

    public NodeChannel(DnsEndPoint address, NodeChannelOptions options)
    {
        (_time, RouteReceived) = (options.Time, options.RouteReceived);
        Address = new UriBuilder(options.Tls is null ? "http" : "https", address.Host, address.Port).Uri;
        Http = new NodeHttpHandler(options);
        _channel = GrpcChannel.ForAddress(Address, new GrpcChannelOptions
        {
            // Unlike a handler, a client bypasses the channel's load balancer.
            HttpClient = new HttpClient(Http) { Timeout = Timeout.InfiniteTimeSpan },
            DisposeHttpClient = true,
            MaxReceiveMessageSize = options.MaxMessageBytes,
            CompressionProviders = [new BoundedGzip(options.MaxMessageBytes)],
        });
        (KeyValue, Membership, Health) = (new(_channel), new(_channel), new(_channel));
        (Log, StateMachine, History, Leases) = (new(_channel), new(_channel), new(_channel), new(_channel));
    }

    public Uri Address { get; }

    public NodeHttpHandler Http { get; }

    public Action<Api.V1.GroupRoute?>? RouteReceived { get; }

    public CallInvoker Invoker => field ??= _channel.CreateCallInvoker();

    public KeyValueClient KeyValue { get; }

    public Api.V1.History.HistoryClient History { get; }

    public Api.V1.Leases.LeasesClient Leases { get; }

    public LogClient Log { get; }

    public Api.V1.GeoLinks.GeoLinksClient Links => field ??= new(_channel);

    public StateMachineClient StateMachine { get; }

    public MembershipClient Membership { get; }

    public Api.V1.Backups.BackupsClient Backups => new(_channel);

    public Api.V1.NodeDiagnostics.NodeDiagnosticsClient Diagnostics => new(_channel);

    public Api.V1.ClusterNodes.ClusterNodesClient Cluster => new(_channel);

    public HealthClient Health { get; }

    public Api.V1.Bootstrap.BootstrapClient Bootstrap => new(_channel);

    /// <summary>Makes a unary call and classifies its failure.</summary>
    /// <exception cref="CallException">The call failed.</exception>
    /// <exception cref="OperationCanceledException">The caller cancelled; the call may have been executed.</exception>
    public async Task<TResponse> UnaryAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CallLimits limits)
    {
        // A gRPC deadline follows the wall clock, which may be set back.
        CallAttempt attempt = CallAttempt.Begin(limits, limits.IsUpload ? Confirm : null);
        using AttemptTimer end = new(attempt, limits, _time);
        using CancellationTokenRegistration link = limits.CancellationToken.Register(end.Cancel);
        try
        {
            DateTime? deadline = attempt.ServerTimeout is null ? DateTime.UtcNow + limits.Timeout : null;
            long start = _time.GetTimestamp();
            using AsyncUnaryCall<TResponse> call =
                method(this, request, new(CallTracing.Headers(), deadline, end.Token));
            TResponse response = await call.ResponseAsync.ConfigureAwait(false);
            attempt.Traffic?.Uploaded(attempt.UploadedBytes, _time.GetElapsedTime(start));
            return response;
        }
        catch (Exception e)
        {
            CallException failure = attempt.Fail(e, end.IsCancellationRequested);

            // The thread that cancelled the call or disposed the channel may hold a lock.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            if (!failure.IsFromServer)
            {
                limits.CancellationToken.ThrowIfCancellationRequested();
            }

            throw failure;
        }
    }

    public void Dispose() => _channel.Dispose();

    private void Confirm(ChannelTraffic traffic) => _ = traffic == Http.Traffic ? ConfirmAsync(traffic) : null;

    // A liveness check costs the node next to nothing, and every release answers it.
    private async Task ConfirmAsync(ChannelTraffic traffic)
    {
        try
        {
            await UnaryAsync(HealthMethods.Check, new(), new(ConfirmTimeout)).ConfigureAwait(false);
            traffic.Confirmed();
        }
        catch (CallException)
        {
            // The upload has its own timer.
        }
    }
}
