using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Replication.Etcd.Authentication;
using Replication.Grpc;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;

namespace Replication.Etcd.Serving;

/// <summary>HTTP/1.1 and HTTP/2 on one endpoint, with the node's TLS settings and connection budget.</summary>
internal sealed class EtcdListener : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly PortResources _shared;
    private readonly WebApplication _container;
    private readonly GrpcApplication _application;
    private readonly IServer _server;
    private ListenOptions? _bound;

    public EtcdListener(IPEndPoint endpoint, PortResources shared, EtcdRoutes routes)
    {
        _shared = shared;
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddSingleton<ILoggerFactory>(new ServerLoggerFactory(shared.Loggers));
        builder.WebHost.UseKestrelCore().ConfigureKestrel(options => Configure(options, endpoint));
        builder.WebHost.UseSockets(sockets =>
            (sockets.UnsafePreferInlineScheduling, sockets.WaitForDataBeforeAllocatingBuffer) = (true, false));
        builder.Services.AddSingleton<IConnectionListenerFactory>(provider => new LimitedListenerFactory(
            ActivatorUtilities.CreateInstance<SocketTransportFactory>(provider), shared.Connections));
        builder.Services.AddSingleton<IConnectionListenerFactory>(new ProtocolSwitch.UnboundListener());

        // The same pools as in GrpcListener.
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>, ReceiveBuffers>();
        builder.Services.Configure<SocketTransportOptions>(PortMemory.SetBuffers);
        _container = builder.Build();
        _server = _container.Services.GetRequiredService<IServer>();
        _application = new(routes.ServeAsync, _container.Services, new(Services()));
    }

    public Uri Address => new($"{(_shared.Options.UsesTls ? "https" : "http")}://{_bound!.IPEndPoint}");

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _server.StartAsync(_application, cancellationToken).ConfigureAwait(false);
        }
        catch (SocketException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        using CancellationTokenSource limit = new(_shared.Options.StopGrace);
        await _server.StopAsync(limit.Token).ConfigureAwait(false);
        await _container.DisposeAsync().ConfigureAwait(false);
        _stopping.Dispose();
    }

    // The requests of the other services have no nested messages.
    private static IEnumerable<Google.Protobuf.Reflection.ServiceDescriptor> Services()
    {
        yield return Protocol.KV.Descriptor;
        yield return Protocol.Watch.Descriptor;
    }

    private static void SetLimits(KestrelServerLimits limits)
    {
        // Messages have their own limit, and a stream may be silent or read slowly.
        (limits.MaxRequestBodySize, limits.MinRequestBodyDataRate, limits.MinResponseDataRate) = (null, null, null);

        // Clients put all their calls and watch streams on one connection, and wait silently at this limit.
        limits.Http2.MaxStreamsPerConnection = 10_000;
        PortMemory.SetWindows(limits.Http2);
        limits.Http2.KeepAlivePingDelay = TimeSpan.FromSeconds(30);
        limits.Http2.KeepAlivePingTimeout = TimeSpan.FromSeconds(20);

        // Closing an idle connection races with a write, which clients do not retry.
        limits.KeepAliveTimeout = TimeSpan.FromHours(2);
    }

    // HTTP/1.1 has no pings, so the watch of a client that has vanished would otherwise never end.
    private static void EnableKeepAlive(ConnectionContext connection, ILogger logger) => SocketTuning.KeepAlive(
        connection.Features.Get<IConnectionSocketFeature>()?.Socket, TimeSpan.FromMinutes(1), TimeSpan.FromMinutes(1),
        logger);

    private void Configure(KestrelServerOptions options, IPEndPoint endpoint)
    {
        CancellationToken stopping = _stopping.Token;
        ILogger logger = _shared.Loggers.CreateLogger("Replication.Grpc");
        options.AddServerHeader = false;
        options.RequestHeaderEncodingSelector = AuthorityEncoding.Select;

        // A proxy that ends TLS may pass on its own scheme.
        options.AllowAlternateSchemes = true;
        SetLimits(options.Limits);
        ProtocolSwitch? plain = _shared.Options.UsesTls ? null : new(options, logger, stopping);
        options.Listen(endpoint, listen =>
        {
            _bound = listen;
            listen.Protocols = plain is null ? HttpProtocols.Http1AndHttp2 : HttpProtocols.Http2;
            if (plain is null)
            {
                listen.Use(HandshakeInput.Begin);
                listen.UseHttps(new TlsHandshakeCallbackOptions { OnConnection = context => new(TlsOf(context)) });
                listen.Use(HandshakeInput.End);
                listen.Use(next => CertificateExpiry.Enforce(next, _shared.Time));
            }

            listen.Use(next => connection =>
                LingeringClose.RunAsync(connection, next, _shared.Options.StopGrace / 2, stopping));
            listen.Use(next => connection =>
            {
                EnableKeepAlive(connection, logger);
                connection.Features.Set(new EtcdAuthenticator.ConnectionCache());

                // Calls that have begun may finish during the grace period.
                return _shared.Memory.ServeAsync(connection, next, CancellationToken.None);
            });
            listen.Use(next => plain is null ? next : connection => plain.RunAsync(connection, next));
        });
    }

    private SslServerAuthenticationOptions TlsOf(TlsHandshakeCallbackContext context)
    {
        SslServerAuthenticationOptions tls =
            _shared.Tls.FromCaller(context.Connection.RemoteEndPoint, _shared.Options.RequireClientCertificate == true);
        tls.ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11];
        return tls;
    }
}
