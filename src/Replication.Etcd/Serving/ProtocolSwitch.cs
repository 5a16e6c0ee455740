using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using Replication.Grpc;

namespace Replication.Etcd.Serving;

/// <summary>Chooses the HTTP version of a plain-text connection from its first bytes.</summary>
/// <remarks>Without TLS, a Kestrel endpoint serves one version. So HTTP/1.1 connections are passed to the pipeline of
/// a second endpoint, which has no socket.</remarks>
internal sealed class ProtocolSwitch
{
    private static readonly EndPoint Unbound = new DnsEndPoint("http1.invalid", 0);
    private static readonly TimeSpan FirstBytesTimeout = TimeSpan.FromMinutes(2);

    private readonly ILogger _logger;
    private readonly CancellationToken _stopping;
    private ConnectionDelegate? _http1;

    /// <summary>Adds the second endpoint, which must precede the real one.</summary>
    public ProtocolSwitch(KestrelServerOptions options, ILogger logger, CancellationToken stopping)
    {
        (_logger, _stopping) = (logger, stopping);
        options.Listen(Unbound, listen =>
        {
            listen.Protocols = HttpProtocols.Http1;
            listen.Use(next => _http1 = next);
        });
    }

    private static ReadOnlySpan<byte> Preface => "PRI "u8;

    public async Task RunAsync(ConnectionContext connection, ConnectionDelegate http2)
    {
        bool isHttp2;
        try
        {
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(_stopping);
            limit.CancelAfter(FirstBytesTimeout);
            PipeReader input = connection.Transport.Input;
            ReadResult first = await input.ReadAtLeastAsync(Preface.Length, limit.Token).ConfigureAwait(false);
            isHttp2 = new SequenceReader<byte>(first.Buffer).IsNext(Preface);
            input.AdvanceTo(first.Buffer.Start);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or SocketException)
        {
            if (!_stopping.IsCancellationRequested)
            {
                _logger.ConnectionFailed(LogLevel.Debug, connection, e);
            }

            return;
        }

        await (isHttp2 ? http2 : _http1!)(connection).ConfigureAwait(false);
    }

    /// <summary>The transport of the second endpoint. It accepts nothing.</summary>
    internal sealed class UnboundListener
        : IConnectionListenerFactory, IConnectionListenerFactorySelector, IConnectionListener
    {
        public EndPoint EndPoint => Unbound;

        public bool CanBind(EndPoint endpoint) => endpoint == Unbound;

        public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken) =>
            new(this);

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken) => default;

        public ValueTask UnbindAsync(CancellationToken cancellationToken) => default;

        public ValueTask DisposeAsync() => default;
    }
}
