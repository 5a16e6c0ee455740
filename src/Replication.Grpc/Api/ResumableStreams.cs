using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Ends watches and log streams when their node stops.</summary>
internal static class ResumableStreams
{
    // The HTTP/2 error that gRPC clients report as UNAVAILABLE. It invites a retry, which is safe for a read.
    private const int RefusedStream = 7;

    /// <summary>Resets a forwarded stream when this node stops, until the result is disposed.</summary>
    public static CancellationTokenRegistration ResetOnStop(this ServerCallContext context)
    {
        IHttpResetFeature stream = context.GetHttpContext().Features.GetRequiredFeature<IHttpResetFeature>();
        return context.ConnectionToken().Register(() => stream.Reset(RefusedStream));
    }

    // A status would queue behind responses that the client has not read, and the server would wait for it.
    public static async Task ResetOnStopAsync(this ServerCallContext context, Task serving)
    {
        // A stopping Kestrel does not notice a reset that follows its GOAWAY until the client sends something. The
        // callback runs before that GOAWAY, which the handler's exception may not.
        IHttpResetFeature stream = context.GetHttpContext().Features.GetRequiredFeature<IHttpResetFeature>();
        using CancellationTokenRegistration stop =
            context.ConnectionToken().Register(() => stream.Reset(RefusedStream));
        try
        {
            await serving.ConfigureAwait(false);
        }
        catch (Exception e) when (context.ConnectionToken().IsCancellationRequested
            || (e is RpcException rpc && ErrorDetails.Find(rpc)?.Reason == RejectReason.Stopping))
        {
            stream.Reset(RefusedStream);
            throw;
        }
    }
}
