using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Calls;

/// <summary>The client's end of a stream of calls that a node has accepted.</summary>
internal sealed class PipelineStream(
    AsyncDuplexStreamingCall<PipelinedCalls, PipelinedAnswers> call, CallAttempt attempt) : IDisposable
{
    public IBatchStream<PipelinedAnswer, PipelinedCall> Items { get; } =
        new MultiItemStream<PipelinedAnswer, PipelinedCall, PipelinedAnswers, PipelinedCalls>(
            call.ResponseStream, call.RequestStream, message => message.Answers,
            calls => new() { Calls = { calls }, AcceptsRuns = true });

    public CallAttempt Attempt => attempt;

    /// <summary>Ends the request stream. No write may be under way.</summary>
    public async Task CompleteAsync()
    {
        try
        {
            await call.RequestStream.CompleteAsync().ConfigureAwait(false);
        }
        catch (ObjectDisposedException)
        {
            // The stream has already ended.
        }
    }

    /// <summary>Resets the stream if it is still open.</summary>
    public void Dispose() => call.Dispose();

    /// <summary>Opens a <c>PipelineMany</c> call.</summary>
    /// <param name="channel">The channel to the node.</param>
    /// <param name="lifetime">Resets the stream, also after it has opened.</param>
    /// <exception cref="CallException">The stream did not open. No call was sent.</exception>
    public static async Task<PipelineStream> OpenAsync(NodeChannel channel, CancellationToken lifetime)
    {
        CallAttempt opening = CallAttempt.Begin(isUnary: false);
        AsyncDuplexStreamingCall<PipelinedCalls, PipelinedAnswers>? duplex = null;
        try
        {
            duplex = channel.KeyValue.PipelineMany(cancellationToken: lifetime);
            await duplex.ResponseHeadersAsync.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

            // After a resend, the gRPC client would still write to the connection that refused the request.
            if (opening.IsRefused || opening.WasResent)
            {
                await duplex.RequestStream.CompleteAsync().ConfigureAwait(false);
                await duplex.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false);
                throw new IOException("The stream ended while it was being opened.");
            }

            return new PipelineStream(duplex, opening);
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
