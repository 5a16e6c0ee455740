using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Serving;

/// <summary>Answers one request with one response.</summary>
internal delegate ValueTask<TResponse> UnaryHandler<TRequest, TResponse>(TRequest request, ServerCallContext context);

/// <summary>Answers a call in which at least one side is a stream.</summary>
internal delegate Task StreamHandler<TRequest, TResponse>(
    MessageReader<TRequest> requests, MessageWriter<TResponse> responses, ServerCallContext context);

/// <summary>A method that the server offers.</summary>
internal abstract class ServerMethod
{
    /// <summary>Reads requests, calls the handler, writes responses, and ends the call whatever is thrown.</summary>
    public abstract Task ServeAsync(ServerCallContext context);
}

/// <summary>One request, one response: header, message and trailers leave in one flush.</summary>
/// <remarks>All that waits is in one method: each would be an object for each call, that outlives the caches.</remarks>
internal sealed class UnaryServerMethod<TRequest, TResponse>(
    Method<TRequest, TResponse> method, UnaryHandler<TRequest, TResponse> handler) : ServerMethod
{
    public override async Task ServeAsync(ServerCallContext context)
    {
        Exception? failure = null;
        try
        {
            TRequest? request;
            ReadResult arrived;
            do
            {
                if (!context.Stream.Input.TryRead(out arrived))
                {
                    arrived = await context.Stream.Input.ReadAsync(context.ShortWorkToken).ConfigureAwait(false);
                }

                await Trampoline.LeaveAsync();
            }
            while (!TryTake(arrived, context, out request));

            TResponse response = await handler(request, context).ConfigureAwait(false);
            MessageFrame.Write(response, method.ResponseMarshaller, context.Stream.Output);
        }
        catch (Exception e)
        {
            failure = e;
        }

        context.End(failure);
    }

    // The request counts when the caller has ended its side behind it.
    private bool TryTake(in ReadResult arrived, ServerCallContext context, [MaybeNullWhen(false)] out TRequest request)
    {
        ReadOnlySequence<byte> rest = arrived.Buffer;
        bool isWhole = MessageFrame.TryRead(ref rest, context.MessageBytesMax, out ReadOnlySequence<byte> message);
        if (isWhole && rest.IsEmpty && arrived.IsCompleted)
        {
            request = method.RequestMarshaller.Deserialize(message);
            context.Stream.Input.AdvanceTo(rest.End);
            return true;
        }

        request = default;
        string? fault = (isWhole, rest.IsEmpty, arrived.IsCompleted) switch
        {
            (true, false, _) => "The call has more than one request message.",
            (false, true, true) => "The call has no request message.",
            (false, false, true) => MessageFrame.EndedInside,
            _ => null,
        };
        context.Stream.Input.AdvanceTo(arrived.Buffer.Start, arrived.Buffer.End);
        return fault is null ? false : throw new RpcException(StatusCode.Internal, fault);
    }
}

/// <summary>
/// Streams in either or both directions. The response headers leave at once, or clients would wait for them.
/// </summary>
internal sealed class StreamServerMethod<TRequest, TResponse>(
    Method<TRequest, TResponse> method, StreamHandler<TRequest, TResponse> handler) : ServerMethod
{
    public override async Task ServeAsync(ServerCallContext context)
    {
        Exception? failure = null;
        try
        {
            ServedStream stream = context.Stream;
            stream.AllowSilence();
            await stream.Output.FlushAsync(context.CancellationToken).ConfigureAwait(false);
            MessageReader<TRequest> reader = new(stream.Input, method.RequestMarshaller, context.MessageBytesMax);
            await handler(reader, new MessageWriter<TResponse>(stream.Output, method.ResponseMarshaller), context)
                .ConfigureAwait(false);
        }
        catch (Exception e)
        {
            failure = e;
        }

        context.End(failure);
    }
}
