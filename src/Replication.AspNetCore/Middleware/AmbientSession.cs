using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http;
using Replication.Invoking;

namespace Replication.Middleware;

/// <summary>Gives singleton stores the session of the request on whose behalf they are called.</summary>
internal sealed class AmbientSession
{
    private readonly AsyncLocal<StrongBox<StoreSession?>> _current = new();

    public IKeyValueStore Attach(IKeyValueStore store) =>
        new ConfiguredStore(store) { Session = () => _current.Value?.Value };

    public async Task RunAsync(StoreSession session, RequestDelegate next, HttpContext context)
    {
        StrongBox<StoreSession?> box = _current.Value = new(session);
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            // Background work that the request started must not keep its session.
            box.Value = null;
        }
    }
}
