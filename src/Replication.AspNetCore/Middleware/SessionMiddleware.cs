using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Options;

namespace Replication.Middleware;

/// <summary>Runs a request in its client's session, and turns token errors into problem responses.</summary>
internal sealed class SessionMiddleware(
    RequestDelegate next, AmbientSession ambient, IOptions<ReplicationSessionOptions> options)
{
    private readonly SessionCarrier _carrier = new(options.Value);

    public async Task InvokeAsync(HttpContext context)
    {
        // An error page runs the pipeline again, and must keep what the first run has written.
        if (context.Features.Get<StoreSession>() is not { } session)
        {
            try
            {
                session = Begin(context, _carrier.Read(context.Request));
            }
            catch (FormatException error)
            {
                _carrier.ClearCookies(context);
                string code = _carrier.IsSigned ? "InvalidSignature" : "TokenMalformed";
                await RespondAsync(context, StatusCodes.Status400BadRequest, code, error.Message).ConfigureAwait(false);
                return;
            }
        }

        try
        {
            await ambient.RunAsync(session, next, context).ConfigureAwait(false);
        }
        catch (ReplicationException error) when (!context.Response.HasStarted && CodeOf(error, session) is { } code)
        {
            context.Response.Clear();
            context.Response.Headers.RetryAfter = error.IsSafeToRetry ? "1" : null;

            // The exception's message names nodes and stores, which are not for HTTP clients.
            (int status, string detail) = code switch
            {
                StoreError.SessionNotReady => (503, "No replica can serve the session now. Retry shortly."),
                StoreError.SessionLost => (409, "Data that this session has seen was lost. Retry without the token."),
                StoreError.TokenForeign => (400, "The session token is from another cluster. Retry without it."),
                _ => (400, "The session token is ahead of the store. Retry without it."),
            };
            await RespondAsync(context, status, code.ToString(), detail).ConfigureAwait(false);
        }
    }

    /// <summary>Returns null for an error that has nothing to do with the session.</summary>
    private static StoreError? CodeOf(ReplicationException error, StoreSession session) => error switch
    {
        KeyValueStoreException refused when refused.Error == session.Refusal?.Error => refused.Error,
        QuorumUnavailableException or NotPrimaryException
            or KeyValueStoreException { Error: StoreError.SessionNotReady } when session.WasUnavailable =>
            StoreError.SessionNotReady,
        _ => null,
    };

    private static Task RespondAsync(HttpContext context, int status, string code, string detail) =>
        Results.Problem(detail, statusCode: status, extensions: new Dictionary<string, object?> { ["code"] = code })
            .ExecuteAsync(context);

    private StoreSession Begin(HttpContext context, SessionToken received)
    {
        StoreSession session = new(received);
        context.Features.Set(session);

        // This also runs if the application handles the store's exception itself.
        context.Response.OnStarting(() =>
        {
            if (session.Refusal is null)
            {
                _carrier.Write(context, session, received);
            }
            else
            {
                _carrier.ClearCookies(context);
            }

            return Task.CompletedTask;
        });
        return session;
    }
}
