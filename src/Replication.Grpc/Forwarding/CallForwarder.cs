using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Replication.Groups.Resources;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Forwarding;

/// <summary>Relays any unary or server-streaming method whose request names a group. Thread-safe.</summary>
internal sealed class CallForwarder(
    PeerGroups peers, AccessGate? gate, ApiErrors errors, PortMemory memory, TimeProvider time)
    : ICallForwarder, ISharedStreamForwarder
{
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(30);

    private readonly ForwardedIdentities _identities = new(peers, gate);

    public PeerGroups Peers => peers;

    public CallRouter Router { get; } = new(peers, errors, time);

    public Dictionary<string, IMethod> Methods { get; set; } = [];

    public bool Intercepts(ServerCallContext context, object? request) =>
        (RemoteMethods.RoutedGroupOf(context.Method, request) is { } group && peers.Router?.MayRoute(group) == true)
        || ForwardedIdentities.IsClaimed(context);

    public async Task<CallOrigin?> IdentifyAsync(ServerCallContext context, object? request)
    {
        if (ForwardedIdentities.IsClaimed(context))
        {
            _identities.Accept(context, request);
        }

        Caller? caller = gate is null
            ? null
            : await gate.Authenticator.AuthenticateAsync(context, CallTokens.WorkToken).ConfigureAwait(false);
        CallOrigin origin = new(context.GetHttpContext(), caller);
        return RemoteMethods.RoutedGroupOf(context.Method, request) is { } group
            && (origin.IsForwarded || caller?.Sees(group) != false)
            ? origin
            : null;
    }

    public async Task<TResponse> UnaryAsync<TRequest, TResponse>(
        CallOrigin origin, TRequest request, ServerCallContext context, Func<Task<TResponse>> serve)
        where TRequest : class
        where TResponse : class
    {
        GroupRequest call = new(RemoteMethods.Find(context.Method)!, request);
        TResponse? response = null;
        await Router.RunAsync(new(origin, call, LimitsOf(context), ServeAsync, ForwardAsync)).ConfigureAwait(false);
        return response!;

        async Task ServeAsync()
        {
            AnnounceOwn(origin, context, call.Group);
            response = await serve().ConfigureAwait(false);
        }

        async Task ForwardAsync(NodeChannel channel, CallLimits limits)
        {
            using System.Diagnostics.Activity? span = ServerTracing.StartServer(context);
            (request as LogAppendBatchRequest)?.Decode();
            for (Task? room = UnaryResponses.PrepareAsync(request, context); room is not null;)
            {
                await room.ConfigureAwait(false);
                response = await SendAsync<TRequest, TResponse>(channel, context.Method, origin, request, limits)
                    .ConfigureAwait(false);
                room = UnaryResponses.HoldOrDrop(ref response, context);
            }

            GroupRoute? route = RouteOf(call.Group);
            Announce(context, route);
            if (response is LinkResponse { IsLeader: true } link)
            {
                (link.IsLeader, link.Leader) = (false, LeaderOf(route));
            }
        }
    }

    public Task StreamAsync<TRequest, TResponse>(
        CallOrigin origin, TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context,
        Func<IServerStreamWriter<TResponse>, Task> serve, Func<Task> accept)
        where TRequest : class
        where TResponse : class
    {
        GroupRequest call = new(RemoteMethods.Find(context.Method)!, request);
        TrackedWriter<TResponse> writer = new(responses);
        return Router.RunAsync(
            new(origin, call, LimitsOf(context), ServeAsync, ForwardAsync) { HasResponded = () => writer.HasWritten });

        Task ServeAsync()
        {
            AnnounceOwn(origin, context, call.Group);
            return serve(writer);
        }

        async Task ForwardAsync(NodeChannel channel, CallLimits limits)
        {
            Announce(context, RouteOf(call.Group));
            await accept().ConfigureAwait(false);
            using CancellationTokenRegistration stop = context.ResetOnStop();
            await RelayAsync<TRequest, TResponse>(
                channel, context.Method, origin, request, limits,
                message => writer.WriteAsync(message, limits.CancellationToken)).ConfigureAwait(false);
        }
    }

    public IPipelineApi Route(KeyValueApi api, CallOrigin origin) =>
        new RoutedPipeline(api, this, origin, origin.Caller);

    public Task WatchAsync(CallOrigin origin, ChangesRequest request, WatchOutput output, Func<Task> serve)
    {
        if (!origin.IsForwarded && peers.Router?.MayRoute(request.Group) != true)
        {
            return serve();
        }

        RoutedCall call =
            new(origin, new(StoreMethods.Watch, request), new(null, output.Canceled), serve, ForwardAsync);
        return Router.RunAsync(call with { HasResponded = () => output.HasResponded });

        Task ForwardAsync(NodeChannel channel, CallLimits limits) => RelayAsync<ChangesRequest, ChangesResponse>(
            channel, StoreMethods.Watch.Path, origin, request, limits,
            message => output.SendAsync(new()
            {
                Response = message.ToByteString(),
                Route = output.HasResponded ? null : RouteOf(request.Group),
            }));
    }

    /// <summary>Makes one attempt of a unary call, with the credentials of its origin.</summary>
    public Task<TResponse> SendAsync<TRequest, TResponse>(
        NodeChannel channel, string path, CallOrigin origin, TRequest request, CallLimits limits)
        where TRequest : class
        where TResponse : class =>
        channel.UnaryAsync<TRequest, TResponse>(
            (to, message, options) => to.Invoker.AsyncUnaryCall(
                (Method<TRequest, TResponse>)Methods[path], null, origin.AddTo(options), message),
            request, limits);

    /// <summary>Gets what this node has learned of a group by forwarding to it.</summary>
    public GroupRoute? RouteOf(string group) => peers.Routes.Of(group)?.Hint;

    public static NodeHint? LeaderOf(GroupRoute? route) =>
        route?.Replicas.FirstOrDefault(node => node.NodeId == route.LeaderId);

    private static CallLimits LimitsOf(ServerCallContext context) => new(
        KeyValueService.TimeLeft(context) is { } left && left < MaxTimeout ? left : null, context.WorkToken());

    private static void Announce(ServerCallContext context, GroupRoute? route)
    {
        HttpResponse response = context.GetHttpContext().Response;
        if (route is not null && !response.HasStarted)
        {
            response.Headers[RoutingHeaders.Route] = RoutingHeaders.Encode(route);
        }
    }

    // A client that has found the leader needs no route.
    private void AnnounceOwn(CallOrigin origin, ServerCallContext context, string group) => Announce(
        context, origin.IsForwarded || peers.Router!.LeaderOf(group) != peers.Self ? peers.Locate(group) : null);

    private async Task RelayAsync<TRequest, TResponse>(
        NodeChannel channel, string path, CallOrigin origin, TRequest request, CallLimits limits,
        Func<TResponse, Task> send)
        where TRequest : class
        where TResponse : class
    {
        CancellationToken token = limits.CancellationToken;
        CallAttempt attempt = CallAttempt.Begin(isUnary: true);
        using AsyncServerStreamingCall<TResponse> call = channel.Invoker.AsyncServerStreamingCall(
            (Method<TRequest, TResponse>)Methods[path], null,
            origin.AddTo(new(null, DateTime.UtcNow + limits.Timeout, token)), request);
        while (true)
        {
            try
            {
                // Compressing a message must not occupy the socket thread that received it.
                if (!await call.ResponseStream.MoveNext(token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding))
                {
                    return;
                }
            }
            catch (Exception e)
            {
                token.ThrowIfCancellationRequested();
                throw attempt.Fail(e);
            }

            await AwaitClientAsync(send(call.ResponseStream.Current)).ConfigureAwait(false);
        }
    }

    // While the client does not read, the other node fills the window of the relayed stream.
    private async Task AwaitClientAsync(Task sending)
    {
        await sending.WaitAsync(PortMemory.CheckInterval / 4).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        (CallAllowance calls, int bytes) = (memory.Requests.Calls, sending.IsCompleted ? 0 : StreamWindow.Bytes);
        calls.Add(bytes);
        try
        {
            await sending.ConfigureAwait(false);
        }
        finally
        {
            calls.Remove(bytes);
        }
    }

    private sealed class TrackedWriter<T>(IServerStreamWriter<T> inner) : IServerStreamWriter<T>
    {
        public bool HasWritten { get; private set; }

        public WriteOptions? WriteOptions { get => inner.WriteOptions; set => inner.WriteOptions = value; }

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            HasWritten = true;
            return inner.WriteAsync(message, cancellationToken);
        }
    }
}
