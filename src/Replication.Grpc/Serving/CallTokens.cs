using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Replication.Grpc.Authorization;
using Replication.Grpc.Buffering;

namespace Replication.Grpc.Serving;

/// <summary>Cancellation tokens for handlers. Unlike the call's own token, they fire when the server stops.</summary>
internal static class CallTokens
{
    /// <summary>Gets a token that fires when the connection ends or the server stops.</summary>
    public static CancellationToken ConnectionToken(this ServerCallContext context) =>
        context.GetHttpContext().Features.GetRequiredFeature<GatheredOutput>().Ended;

    /// <summary>Creates a token that also fires when the caller cancels, the deadline passes or access ends.
    /// </summary>
    public static CancellationToken WorkToken(this ServerCallContext context)
    {
        (CancellationToken call, CancellationToken connection) = (context.CancellationToken, context.ConnectionToken());
        CancellationTokenSource source = context.GetHttpContext().Features.Get<CallGuard>() is { } guard
            ? CancellationTokenSource.CreateLinkedTokenSource(call, connection, guard.Denied)
            : CancellationTokenSource.CreateLinkedTokenSource(call, connection);
        context.GetHttpContext().Response.RegisterForDispose(source);
        return source.Token;
    }

    /// <summary>Gets a cheaper token for work that ends soon by itself. It may miss a caller's cancellation.</summary>
    public static CancellationToken ShortWorkToken(this ServerCallContext context) =>
        context.Deadline == DateTime.MaxValue ? context.ConnectionToken() : context.WorkToken();
}
