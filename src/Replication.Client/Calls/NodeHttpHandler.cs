using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Calls;

/// <summary>The HTTP/2 connections of a channel, which can be replaced while calls run. Thread-safe.</summary>
internal sealed class NodeHttpHandler : HttpMessageHandler
{
    private const long MaxTimeoutDigits = 99_999_999;

    // Heartbeats and other small messages restart their reader's timer anyway.
    private const int MinProgressBytes = 1024;

    private readonly NodeChannelOptions _options;
    private volatile Connections _connections;
    private volatile uint _reconnects;

    public NodeHttpHandler(NodeChannelOptions options)
    {
        _options = options;
        _reconnects = options.FirstAddress;
        _connections = CreateConnections(options);
    }

    /// <summary>Gets the traffic of the connections that new calls use.</summary>
    public ChannelTraffic Traffic => _connections.Traffic;

    /// <summary>Gets or sets whether an HTTP proxy was detected between this client and the node.</summary>
    public bool IsProxied { get; set; }

    /// <summary>Makes later calls resolve the host again and connect to its next address. Calls under way finish on
    /// their connection. Must not run concurrently with itself, or during or after disposal.</summary>
    public void Reconnect()
    {
        _reconnects++;
        Interlocked.Exchange(ref _connections, CreateConnections(_options)).Invoker.Dispose();
    }

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        CallAttempt? attempt = CallAttempt.Current;
        request.Content = attempt?.Track(request.Content!) ?? request.Content;
        if (attempt?.ServerTimeout is { } timeout)
        {
            long milliseconds = Math.Clamp((long)Math.Ceiling(timeout.TotalMilliseconds), 1, MaxTimeoutDigits);
            request.Headers.TryAddWithoutValidation(
                "grpc-timeout", string.Create(CultureInfo.InvariantCulture, $"{milliseconds}m"));
        }

        if (_options.Tokens is { } tokens && !HealthMethods.HasRoute(request.RequestUri!.AbsolutePath)
            && await tokens.GetHeaderAsync(cancellationToken).ConfigureAwait(false) is { } header)
        {
            request.Headers.TryAddWithoutValidation("authorization", header);
        }

        if (_options.IsFromNode && !request.Headers.NonValidated.Contains(RoutingHeaders.Forwarded)
            && !HealthMethods.HasRoute(request.RequestUri!.AbsolutePath))
        {
            request.Headers.TryAddWithoutValidation(RoutingHeaders.Forwarded, RoutingHeaders.ForHost);
        }

        (HttpMessageInvoker invoker, ChannelTraffic traffic) = _connections;
        attempt?.Traffic = traffic;
        HttpResponseMessage response = await invoker.SendAsync(request, cancellationToken).ConfigureAwait(false);
        traffic.Answered.Record();
        attempt?.Response = response;
        if (attempt?.Receiving is { } receiving)
        {
            Stream body = await response.Content.ReadAsStreamAsync(CancellationToken.None).ConfigureAwait(false);
            response.Content = new StreamContent(new ObservedStream(body, receiving, MinProgressBytes))
            {
                Headers = { ContentType = response.Content.Headers.ContentType },
            };
        }

        if (response.Headers.NonValidated.TryGetValues(RoutingHeaders.Route, out var route))
        {
            _options.RouteReceived?.Invoke(RoutingHeaders.Decode(route.ToString()));
        }

        // Nodes do not send this header.
        if (response.Headers.NonValidated.Contains("server"))
        {
            IsProxied = true;
        }

        return response;
    }

    protected override void Dispose(bool disposing)
    {
        _connections.Invoker.Dispose();
        base.Dispose(disposing);
    }

    private Connections CreateConnections(NodeChannelOptions options)
    {
        ChannelTraffic traffic = new(options);
        SocketsHttpHandler handler = new()
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            AutomaticDecompression = DecompressionMethods.None,
            ActivityHeadersPropagator = null,
            EnableMultipleHttp2Connections = options.AllowsManyConnections,
            PooledConnectionIdleTimeout = options.IdleTimeout,
            ConnectTimeout = options.ConnectTimeout,
            KeepAlivePingDelay = options.KeepAliveInterval,
            KeepAlivePingTimeout = options.KeepAliveTimeout,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            InitialHttp2StreamWindowSize = options.IsFromNode ? StreamWindow.Bytes : options.StreamWindowBytes,
            ConnectCallback = (context, token) => ConnectAsync(context, traffic, token),
            PlaintextStreamFilter = static (context, _) => new(new GreetingStream(context.PlaintextStream)),
        };
        return new(new HttpMessageInvoker(handler, disposeHandler: true), traffic);
    }

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, ChannelTraffic traffic,
        CancellationToken cancellationToken)
    {
        DnsEndPoint target = context.DnsEndPoint;
        Socket socket = await SocketConnector
            .ConnectAsync(target.Host, target.Port, _options.Resolver, _reconnects, cancellationToken)
            .ConfigureAwait(false);
        try
        {
            Stream stream = new MeteredStream(new NetworkStream(socket, ownsSocket: true), traffic);
            SocketTuning.DisableDelay(socket, _options.Logger);
            SocketTuning.LimitUnsent(socket, _options.Logger);
            stream = _options.Received is { } received ? new ObservedStream(stream, received) : stream;

            // The handler skips its own handshake when it is given an SslStream.
            return _options.Tls is null ? stream : await _options.Tls(stream, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private sealed record Connections(HttpMessageInvoker Invoker, ChannelTraffic Traffic);
}
