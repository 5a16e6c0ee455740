using Grpc.Core;
using Grpc.Core.Interceptors;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Wire;
using Activity = System.Diagnostics.Activity;
using Excerpt = Replication.Primitives.Excerpt;

namespace Replication.Grpc.Serving;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Applies routing, authorization, connection and memory limits, compression and error mapping.</summary>
internal sealed class CallInterceptor(
    AccessGate? gate, ICallForwarder? forwarder, ILogger logger, CancellationToken stopping) : Interceptor
{
    private const int MaxPlainLinkBytes = 4096;

    private static readonly Metadata CompressResponse =
        new() { { "grpc-internal-encoding-request", BoundedGzip.Name } };

    public override Task<TResponse> UnaryServerHandler<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation) =>
        UnaryAsync(request, context, continuation);

    // Not virtual, because each call of a generic virtual method needs a lookup.
    public Task<TResponse> UnaryAsync<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation)
        where TRequest : class
        where TResponse : class =>
        forwarder?.Intercepts(context, request) == true
            ? RouteAsync(request, context, continuation)
            : ServeAsync(request, context, continuation);

    private async Task<TResponse> RouteAsync<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            if (await forwarder!.IdentifyAsync(context, request).ConfigureAwait(false) is not { } origin)
            {
                return await ServeAsync(request, context, continuation).ConfigureAwait(false);
            }

            Admit(context);
            TResponse response = await forwarder
                .UnaryAsync(origin, request, context, () => ServeAsync(request, context, continuation))
                .ConfigureAwait(false);
            await (IsCompressed(context) ? AcceptAsync(context) : Task.CompletedTask).ConfigureAwait(false);
            return response;
        }
        catch (Exception e) when (NeedsMapping(e))
        {
            throw FailureOf(e, context);
        }
    }

    private async Task<TResponse> ServeAsync<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation)
        where TRequest : class
        where TResponse : class
    {
        CallGuard? guard = null;
        using Activity? span = ServerTracing.StartServer(context);
        try
        {
            guard = gate is null
                ? null
                : await gate.AdmitAsync(context, request, false, CallTokens.WorkToken).ConfigureAwait(false);
            Admit(context);
            await UnaryResponses.PrepareAsync(request, context).ConfigureAwait(false);
            TResponse response = await continuation(request, context).ConfigureAwait(false);
            while (UnaryResponses.HoldOrDrop(ref response, context) is { } room)
            {
                await room.ConfigureAwait(false);
                response = await continuation(request, context).ConfigureAwait(false);
            }

            guard?.BeforeResponse();
            if (IsCompressed(context) || response is LinkResponse { Message.Length: > MaxPlainLinkBytes })
            {
                await context.WriteResponseHeadersAsync(CompressResponse).ConfigureAwait(false);
            }

            return response;
        }
        catch (Exception e) when (NeedsMapping(e) || guard?.Denial is not null || span is not null)
        {
            RpcException failure = FailureOf(guard?.Denial ?? e, context);
            span?.Fail(failure.StatusCode.ToString());
            throw failure;
        }
    }

    public override Task<TResponse> ClientStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream, ServerCallContext context,
        ClientStreamingServerMethod<TRequest, TResponse> continuation) =>
        UnaryServerHandler(requestStream, context, (requests, call) => continuation(requests, call));

    public override Task ServerStreamingServerHandler<TRequest, TResponse>(
        TRequest request, IServerStreamWriter<TResponse> responseStream, ServerCallContext context,
        ServerStreamingServerMethod<TRequest, TResponse> continuation)
    {
        CallMemory memory = CallMemory.Of(context);
        memory.KeepRequest();
        ReservingWriter<TResponse> writer = new(responseStream, memory);
        return RouteStreamAsync(context, request, writer, responses => continuation(request, responses, context));
    }

    public override Task DuplexStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream, IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context, DuplexStreamingServerMethod<TRequest, TResponse> continuation) =>
        RouteStreamAsync<TRequest, TResponse>(
            context, null, responseStream, responses => continuation(requestStream, responses, context));

    // Most clients accept gzip by default, so only a compressed request shows that it is worth the CPU time.
    private static bool IsCompressed(ServerCallContext context) =>
        context.GetHttpContext().Request.Headers.GrpcEncoding == BoundedGzip.Name;

    // A refusal of the request's arguments may quote them, and must fit in the response's headers.
    private static bool NeedsMapping(Exception error) => error is not RpcException { Status: var status }
        || (status.StatusCode is StatusCode.InvalidArgument or StatusCode.NotFound
            && Excerpt.OfMessage(status.Detail) != status.Detail);

    // A call that moves between replicas may have sent its headers already.
    private static Task AcceptAsync(ServerCallContext context) => context.GetHttpContext().Response.HasStarted
        ? Task.CompletedTask
        : context.WriteResponseHeadersAsync(IsCompressed(context) ? CompressResponse : Metadata.Empty);

    private void Admit(ServerCallContext context)
    {
        // A liveness probe that fails at the connection limit would get the node killed.
        if (context.Method.StartsWith("/grpc.health.", StringComparison.Ordinal))
        {
            return;
        }

        // A handler would only be cancelled, which does not tell the client that a retry is safe.
        if (stopping.IsCancellationRequested)
        {
            throw ErrorDetails.ToException(
                new ReplicationError { Outcome = WriteOutcome.Rejected, Reason = RejectReason.Stopping },
                "The server is stopping.");
        }

        // Peers do not count as clients. The node that forwarded a call has admitted its caller.
        ConnectionLimiter.Slot? slot = context.GetHttpContext().Features.Get<ConnectionLimiter.Slot>();
        if (ForwardedCall.Of(context.GetHttpContext()) is not null)
        {
            slot?.Release();
        }
        else if (slot?.TryAdmitClient() == false)
        {
            throw ErrorDetails.ToException(
                new ReplicationError { Outcome = WriteOutcome.Rejected, Reason = RejectReason.Overloaded },
                slot.Refusal);
        }
    }

    private async Task RouteStreamAsync<TRequest, TResponse>(
        ServerCallContext context, TRequest? request, IServerStreamWriter<TResponse> responses,
        Func<IServerStreamWriter<TResponse>, Task> handler)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            if (forwarder?.Intercepts(context, request) != true
                || await forwarder.IdentifyAsync(context, request).ConfigureAwait(false) is not { } origin)
            {
                await StreamAsync(context, request, responses, handler).ConfigureAwait(false);
                return;
            }

            Admit(context);
            await forwarder.StreamAsync(
                origin, request!, responses, context, writer => StreamAsync(context, request, writer, handler),
                () => AcceptAsync(context)).ConfigureAwait(false);
        }
        catch (Exception e) when (NeedsMapping(e))
        {
            throw FailureOf(e, context);
        }
    }

    private async Task StreamAsync<T>(
        ServerCallContext context, object? request, IServerStreamWriter<T> responses,
        Func<IServerStreamWriter<T>, Task> handler)
    {
        CallGuard? guard = null;
        try
        {
            guard = gate is null
                ? null
                : await gate.AdmitAsync(context, request, true, CallTokens.WorkToken).ConfigureAwait(false);
            Admit(context);

            // Clients send no call until the headers show that the stream was accepted.
            await AcceptAsync(context).ConfigureAwait(false);
            await handler(guard?.Wrap(responses) ?? responses).ConfigureAwait(false);
        }
        catch (Exception e) when (NeedsMapping(e) || guard?.Denial is not null)
        {
            throw FailureOf(guard?.Denial ?? e, context);
        }
    }

    private RpcException FailureOf(Exception error, ServerCallContext context) => error switch
    {
        RpcException { Status: var status } known when NeedsMapping(known) =>
            new RpcException(new Status(status.StatusCode, Excerpt.OfMessage(status.Detail)), known.Trailers),
        RpcException known => known,
        AccessDeniedException denial => Denials.ToStatus(denial),
        _ => new RpcException(StatusOf(error, context)),
    };

    private Status StatusOf(Exception error, ServerCallContext context)
    {
        if (context.Deadline <= DateTime.UtcNow)
        {
            logger.CallPassedItsDeadline(context.Method, error.Message);
            return new Status(StatusCode.DeadlineExceeded, "The deadline of the call has passed.");
        }

        if (error is OperationCanceledException && stopping.IsCancellationRequested)
        {
            return new Status(StatusCode.Unavailable, "The server is stopping.");
        }

        // A hang-up ends the connection, and breaks the reflection service's read, before the call's token fires.
        if (context.CancellationToken.IsCancellationRequested
            || (error is OperationCanceledException && context.ConnectionToken().IsCancellationRequested)
            || (error is IOException && context.Method.StartsWith("/grpc.reflection.", StringComparison.Ordinal)))
        {
            return new Status(StatusCode.Cancelled, "The client cancelled the call or disconnected.");
        }

        logger.HandlerFailed(context.Method, error);
        return new Status(StatusCode.Unknown, "The handler failed. See the node's log.");
    }
}
