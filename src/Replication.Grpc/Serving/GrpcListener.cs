using System.Net;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Serving;

/// <summary>Sees each connection before its first byte is read: serves it, or calls the next.</summary>
internal delegate Task ConnectionFilter(ConnectionContext connection, ConnectionDelegate next,
    CancellationToken stopping);

/// <summary>A gRPC server on one endpoint: HTTP/2 over TLS or by prior knowledge, for every connection that the filter
/// leaves to it.</summary>
internal sealed class GrpcListener : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly IServer _server;
    private readonly GrpcApplication _application;
    private readonly WebApplication _container;
    private readonly TimeSpan _stopGrace;
    private int _isDisposed;

    public GrpcListener(
        IPEndPoint endpoint,
        ServiceTable services,
        TlsHandshakeCallbackOptions? tls,
        ILoggerFactory loggers,
        TimeSpan stopGrace,
        ConnectionFilter? filter = null,
        ConnectionLimiter? limiter = null,
        AccessGate? gate = null,
        ICallForwarder? forwarder = null,
        PortMemory? memory = null,
        TimeProvider? time = null)
    {
        ILogger logger = loggers.CreateLogger("Replication.Grpc");
        memory ??= new(logger);
        _stopGrace = stopGrace;
        // An empty builder reads no configuration or environment variables. Its host is never started.
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddSingleton<ILoggerFactory>(new ServerLoggerFactory(loggers));
        services.Register(builder.Services, new(gate, forwarder, logger, _stopping.Token));
        builder.WebHost.UseKestrelCore().ConfigureKestrel(options =>
        {
            options.AddServerHeader = false;
            SetLimits(options.Limits);
            options.Listen(endpoint, listen =>
            {
                listen.Protocols = HttpProtocols.Http2;
                if (tls is not null)
                {
                    listen.Use(HandshakeInput.Begin);
                    listen.UseHttps(tls);
                    listen.Use(HandshakeInput.End);
                }

                if (filter is not null)
                {
                    listen.Use(next => connection => filter(connection, next, _stopping.Token));
                }

                // Peers do not get here. Closing their connections would turn a missed renewal into a lost quorum.
                listen.Use(next => CertificateExpiry.Enforce(next, time ?? TimeProvider.System));
                listen.Use(next => connection =>
                    LingeringClose.RunAsync(connection, next, stopGrace / 2, _stopping.Token));
                listen.Use(next => connection =>
                {
                    SocketTuning.LimitUnsent(connection.Features.Get<IConnectionSocketFeature>()?.Socket, logger);

                    // The port opens before the host tells it the budget.
                    PortMemory.SetWindows(options.Limits.Http2, memory.WindowBytes);
                    return memory.ServeAsync(connection, next, _stopping.Token);
                });
            });
        });

        builder.WebHost.UseSockets(sockets =>
        {
            PortMemory.SetBuffers(sockets);

            // What arrives is handled by the thread that read it, without a hop to another.
            sockets.UnsafePreferInlineScheduling = true;

            // A system call less for each message, and a block of memory more for each silent connection.
            sockets.WaitForDataBeforeAllocatingBuffer = false;
        });

        if (limiter is not null)
        {
            builder.Services.AddSingleton<IConnectionListenerFactory>(provider => new LimitedListenerFactory(
                ActivatorUtilities.CreateInstance<SocketTransportFactory>(provider), limiter));
        }

        // Sockets take the factory that was added last. Streams are buffered in ConnectionMemory.
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>, ReceiveBuffers>();
        _container = builder.Build();
        _server = _container.Services.GetRequiredService<IServer>();
        _application = services.Build(_container.Services);
        forwarder?.Methods = Methods.ToDictionary(method => method.FullName);
    }

    /// <summary>
    /// Gets the bound address; its port is the real one after <see cref="StartAsync"/>, also where 0 was asked for.
    /// </summary>
    public Uri Address => new(_server.Features.Get<IServerAddressesFeature>()!.Addresses.First());

    /// <summary>Gets the path of every method that is served.</summary>
    public IEnumerable<string> Routes => Methods.Select(method => method.FullName);

    private IEnumerable<IMethod> Methods => _container.Services.GetRequiredService<EndpointDataSource>().Endpoints
        .Select(endpoint => endpoint.Metadata.GetMetadata<GrpcMethodMetadata>()?.Method).OfType<IMethod>();

    /// <summary>Binds and serves.</summary>
    /// <exception cref="IOException">The endpoint is in use or not of this machine.</exception>
    public Task StartAsync(CancellationToken cancellationToken) => _server.StartAsync(_application, cancellationToken);

    /// <summary>
    /// Ends streams, waits for calls under way for at most the given time, then closes every connection.
    /// </summary>
    public async Task StopAsync(TimeSpan grace)
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        using CancellationTokenSource limit = new(grace);
        await _server.StopAsync(limit.Token).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        await StopAsync(_stopGrace).ConfigureAwait(false);
        await _container.DisposeAsync().ConfigureAwait(false);
        _stopping.Dispose();
    }

    private static void SetLimits(KestrelServerLimits limits)
    {
        // Messages have their own limit, and a status that says so.
        limits.MaxRequestBodySize = null;

        // Most clients have one connection, and what they may not send can't share a flush. The server keeps only 100
        // idle streams for reuse and makes others anew (22 KB each), which costs less than that.
        limits.Http2.MaxStreamsPerConnection = 256;

        // A dead peer is noticed though nobody writes.
        limits.Http2.KeepAlivePingDelay = TimeSpan.FromSeconds(5);
        limits.Http2.KeepAlivePingTimeout = TimeSpan.FromSeconds(5);
    }
}
