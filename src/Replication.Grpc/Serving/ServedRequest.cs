using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Buffering;

namespace Replication.Grpc.Serving;

/// <summary>The state of one request. Kestrel reuses it for later requests of the same connection.</summary>
internal sealed class ServedRequest : ICallMemoryOwner
{
    private readonly DefaultHttpContext _http;
    private readonly GatheredOutput _connection;
    private readonly ResponseDrain _drain;

    public ServedRequest(IFeatureCollection features, IServiceProvider services)
    {
        _http = new(features);
        _connection = features.GetRequiredFeature<GatheredOutput>();
        _drain = new(_connection);
        Memory = new(_http, (ConnectionMemory)_connection.MemoryPool, _drain);
        _drain.Flushing = Memory.Watch;
        RequestServices = services;
    }

    public CallMemory Memory { get; }

    public IServiceProvider RequestServices { get; set; }

    public void Begin(IFeatureCollection features)
    {
        // Setting HttpContext.RequestServices would allocate this feature for each request.
        features.Set<IServiceProvidersFeature>(this);
        if (features.Get<IHttp2StreamIdFeature>() is { } stream)
        {
            _drain.Begin(features, stream.StreamId);
        }

        _http.Initialize(features);
        _connection.CallBegins();
    }

    public async Task RunAsync(RequestDelegate pipeline, RequestCosts costs)
    {
        if (!Memory.TryBegin(costs))
        {
            await Memory.RefuseAsync().ConfigureAwait(false);
            return;
        }

        await pipeline(_http).ConfigureAwait(false);
        Memory.EndRequest();
        await _drain.WaitAsync(_http).ConfigureAwait(false);
    }

    public void End()
    {
        _drain.End();
        Memory.End();
        _connection.CallEnds();
        _http.Uninitialize();
    }
}
