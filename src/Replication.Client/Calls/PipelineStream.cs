using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Calls;

/// <summary>The client's end of a stream of calls that a node has accepted.</summary>
internal sealed class PipelineStream(
    IBatchStream<PipelinedAnswer, PipelinedCall> items, CallAttempt attempt, Func<Task> complete, IDisposable call)
    : IDisposable
{
    public IBatchStream<PipelinedAnswer, PipelinedCall> Items => items;

    public CallAttempt Attempt => attempt;

    /// <summary>Opens <c>PipelineMany</c>, or <c>Pipeline</c> on a node that lacks it. Every stream negotiates again,
    /// because the node may have been upgraded.</summary>
    /// <param name="channel">The channel to the node.</param>
    /// <param name="lifetime">Resets the stream, also after it has opened.</param>
    /// <exception cref="CallException">The stream did not open. No call was sent.</exception>
    public static async Task<PipelineStream> OpenAsync(NodeChannel channel, CancellationToken lifetime)
    {
        try
        {
            return await OpenAsync(
                () => channel.KeyValue.PipelineMany(cancellationToken: lifetime),
                static c => new MultiItemStream<PipelinedAnswer, PipelinedCall, PipelinedAnswers, PipelinedCalls>(
                    c.ResponseStream, c.RequestStream, m => m.Answers,
                    calls => new() { Calls = { calls }, AcceptsRuns = true }))
                .ConfigureAwait(false);
        }
        catch (CallException e) when (e.StatusCode == StatusCode.Unimplemented)
        {
            return await OpenAsync(
                () => channel.KeyValue.Pipeline(cancellationToken: lifetime),
                static c => new SingleItemStream<PipelinedAnswer, PipelinedCall>(c.ResponseStream, c.RequestStream))
                .ConfigureAwait(false);
        }
    }

    /// <summary>Ends the request stream. No write may be under way.</summary>
    public async Task CompleteAsync()
    {
        try
        {
            await complete().ConfigureAwait(false);
        }
        catch (ObjectDisposedException)
        {
            // The stream has already ended.
        }
    }

    /// <summary>Resets the stream if it is still open.</summary>
    public void Dispose() => call.Dispose();

    private static async Task<PipelineStream> OpenAsync<TRequest, TResponse>(
        Func<AsyncDuplexStreamingCall<TRequest, TResponse>> start,
        Func<AsyncDuplexStreamingCall<TRequest, TResponse>, IBatchStream<PipelinedAnswer, PipelinedCall>> itemsOf)
    {
        CallAttempt opening = CallAttempt.Begin(isUnary: false);
        AsyncDuplexStreamingCall<TRequest, TResponse>? duplex = null;
        try
        {
            duplex = start();
            await duplex.ResponseHeadersAsync.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

            // After a resend, the gRPC client would still write to the connection that refused the request.
            if (opening.IsRefused || opening.WasResent)
            {
                await duplex.RequestStream.CompleteAsync().ConfigureAwait(false);
                await duplex.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false);
                throw new IOException("The stream ended while it was being opened.");
            }

            return new PipelineStream(itemsOf(duplex), opening, duplex.RequestStream.CompleteAsync, duplex);
        }
        catch (Exception e)
        {
            CallException failure = opening.Fail(e);
            duplex?.Dispose();
            throw new CallException(failure.Status, failure.Trailers)
            {
                IsFromServer = failure.IsFromServer,
                WasNeverSent = true,
            };
        }
    }
}
