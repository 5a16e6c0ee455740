using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Cli.Settings;
using Replication.Cli.Telemetry;
using Replication.Grpc;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Security;
using Replication.Hosting;

namespace Replication.Cli.Http;

/// <summary>What a server process offers to operators: OTLP export, and the endpoints of <c>--http</c>.</summary>
/// <remarks>It starts before the nodes do. Until one is attached, the process is live but not ready.</remarks>
internal sealed class OperationsServer : IAsyncDisposable
{
    private const int MaxConnections = 256;

    private static readonly TimeSpan StopGrace = TimeSpan.FromMilliseconds(200);
    private static readonly string[] ReadMethods = [HttpMethods.Get, HttpMethods.Head];

    private readonly TelemetryExport _export;
    private readonly bool _hasPolicy;
    private readonly HttpPages _needCertificate;
    private WebApplication? _app;
    private volatile IReadOnlyList<(ReplicaHost Host, GrpcTransport Transport)> _nodes = [];
    private volatile GatewayServer? _gateway;

    private OperationsServer(NodeSettings settings)
    {
        _hasPolicy = settings.Network.Access.HasPolicy;
        if (_hasPolicy && settings.HttpAnonymous != HttpPages.None)
        {
            throw new NodeException(ExitCode.BadSetting,
                "--http-anonymous has no effect with --policy, which says who sees metrics and the dashboard. Remove "
                + "it, and give the scraper a right in every store.");
        }

        _needCertificate =
            !_hasPolicy && settings.Network.RequireClientCertificate == true ? ~settings.HttpAnonymous : HttpPages.None;
        _export = new TelemetryExport(settings, Environment.GetEnvironmentVariable);
    }

    /// <summary>Gets the bound address; null without <c>--http</c>.</summary>
    public Uri? Address => _app is null ? null : new(_app.Urls.First());

    /// <summary>Gets the running nodes of this process.</summary>
    public IReadOnlyList<(ReplicaHost Host, GrpcTransport Transport)> Nodes => _nodes;

    /// <summary>Gets the running gateway, if this process is one.</summary>
    public GatewayServer? Gateway => _gateway;

    public static async Task<OperationsServer> StartAsync(NodeSettings settings, ILoggerFactory loggers)
    {
        OperationsServer server = new(settings);
        try
        {
            if (settings.Http is { } address)
            {
                await server.ListenAsync(address, settings, loggers);
            }

            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    public void Attach(ReplicaHost host, GrpcTransport transport)
    {
        _nodes = [.. _nodes, (host, transport)];
        _export.Watch(host);
        StartDashboard();
    }

    public void Attach(GatewayServer gateway)
    {
        _gateway = gateway;
        StartDashboard();
    }

    /// <summary>Serves <c>/metrics</c>, to the same callers on any port.</summary>
    public Task ServeMetricsAsync(HttpContext context) => RefusalOf(context, HttpPages.Metrics) is { } reason
        ? DashboardEndpoints.RefuseAsync(context, reason)
        : GuardAsync(context, _export.ScrapeAsync);

    public async ValueTask DisposeAsync()
    {
        if (_app is not null)
        {
            using CancellationTokenSource grace = new(StopGrace);
            await _app.StopAsync(grace.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _app.DisposeAsync();
        }

        await _export.DisposeAsync();
    }

    private static Task RespondAsync(HttpContext context, bool isHealthy, string state)
    {
        context.Response.StatusCode = isHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "text/plain";
        context.Response.Headers.CacheControl = "no-store";
        return context.Response.WriteAsync(isHealthy ? $"{state}\n" : $"not {state}\n", context.RequestAborted);
    }

    // The dashboard records events from the start, not only from its first visit.
    private void StartDashboard()
    {
        if (_app is not null)
        {
            OpenDashboard();
        }
    }

    private DashboardFeed? OpenDashboard() =>
        Gateway?.OpenDashboard()
        ?? (Nodes is [var first, ..] ? first.Transport.Services.OpenDashboard(Transports()) : null);

    // Each enumeration sees the nodes that have been attached by then.
    private IEnumerable<GrpcTransport> Transports()
    {
        foreach ((_, GrpcTransport transport) in Nodes)
        {
            yield return transport;
        }
    }

    private void Map(WebApplication app)
    {
        DashboardEndpoints.Map(app, "/", OpenDashboard, context => RefusalOf(context, HttpPages.Dashboard));
        app.MapMethods("/health/live", ReadMethods,
            context => RespondAsync(context, Nodes.All(node => node.Host.Fault is null), "live"));
        app.MapMethods("/health/ready", ReadMethods,
            async context => await RespondAsync(context, await IsReadyAsync(), "ready"));
        if (_export.HasMetrics)
        {
            app.Map("/metrics", ServeMetricsAsync);
        }
    }

    // The handshake of each of this process's ports has verified a certificate that is present.
    private string? RefusalOf(HttpContext context, HttpPages page) =>
        _needCertificate.HasFlag(page) && context.Connection.ClientCertificate is null
            ? "This server requires a client certificate. Run it with --http https://IP:PORT and present one, or open "
                + "this page to everyone with --http-anonymous "
                + (page == HttpPages.Metrics ? "metrics." : "dashboard.")
            : null;

    // Metrics name every store, so a policy applies to them.
    private async Task GuardAsync(HttpContext context, RequestDelegate next)
    {
        int status = _hasPolicy ? await AdmitAsync(context) : StatusCodes.Status200OK;
        if (status == StatusCodes.Status200OK)
        {
            await next(context);
            return;
        }

        context.Response.StatusCode = status;
        context.Response.ContentType = "text/plain";
        context.Response.Headers.WWWAuthenticate = status == StatusCodes.Status401Unauthorized ? "Bearer" : null;
        await context.Response.WriteAsync(
            status == StatusCodes.Status503ServiceUnavailable
                ? "The server is starting.\n"
                : "Metrics need a token or a client certificate with a right in every store.\n",
            context.RequestAborted);
    }

    private async Task<int> AdmitAsync(HttpContext context)
    {
        try
        {
            Task<bool>? check = Nodes is [var node, ..]
                ? node.Transport.Services.MayScrapeAsync(context)
                : Gateway?.MayScrapeAsync(context);
            return check is null ? StatusCodes.Status503ServiceUnavailable
                : await check ? StatusCodes.Status200OK
                : StatusCodes.Status403Forbidden;
        }
        catch (Exception e) when (e is RpcException or AccessDeniedException)
        {
            return e is RpcException ? StatusCodes.Status401Unauthorized : StatusCodes.Status403Forbidden;
        }
    }

    private async Task<bool> IsReadyAsync()
    {
        bool[] nodes = await Task.WhenAll(Nodes.Select(node => node.Transport.Services.IsReadyAsync()));
        return Gateway?.IsReady ?? (nodes.Length > 0 && !nodes.Contains(false));
    }

    private async Task ListenAsync(HttpAddress address, NodeSettings settings, ILoggerFactory loggers)
    {
        TlsHandshakeCallbackOptions? tls =
            address.UsesTls ? HttpTls.Create(settings, loggers.CreateLogger("Replication.Http")) : null;

        // An empty builder reads no configuration or environment variables.
        WebApplicationBuilder builder =
            WebApplication.CreateEmptyBuilder(new() { ContentRootPath = AppContext.BaseDirectory });
        builder.Services.AddRouting().AddSingleton(loggers).AddSingleton<IHostLifetime, NoSignals>();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = MaxConnections;
            kestrel.Limits.MaxRequestBodySize = 4096;
            kestrel.Listen(address.EndPoint, listen =>
            {
                listen.Protocols = HttpProtocols.Http1;
                if (tls is not null)
                {
                    listen.UseHttps(tls);
                    listen.Use(next => CertificateExpiry.Enforce(next, TimeProvider.System));
                }
            });
        });
        _app = builder.Build();
        Map(_app);
        try
        {
            await _app.StartAsync();
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            throw new NodeException(ExitCode.BadAddress, $"Cannot listen on --http {address.EndPoint}: {e.Message}", e);
        }
    }

    // The commands handle signals themselves.
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
