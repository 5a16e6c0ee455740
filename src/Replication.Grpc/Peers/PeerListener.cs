using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Transport;

namespace Replication.Grpc.Peers;

/// <summary>The accepting side of the connections between nodes: tells them from callers of the API by their first
/// bytes, checks who dials, then hands over what arrives.</summary>
/// <remarks>What arrives is handled by the thread that read it off the socket: nothing stands between.</remarks>
/// <param name="settings">Who this node is, and to whom it hands over.</param>
internal sealed class PeerListener(PeerListenerSettings settings)
{
    // As long as the HTTP server waits for the headers of a request.
    private static readonly TimeSpan PrefaceTimeout = TimeSpan.FromSeconds(30);

    // Half of the shortest time after which a dialler asks.
    private static readonly TimeSpan SignInterval = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan BacklogPause = TimeSpan.FromMilliseconds(2);

    // Any other handler may keep a message without retaining it.
    private readonly Func<GroupId, int>? _minPooledBytes =
        settings.Handler is IPacedHandler paced ? paced.MinPooledBytesOf : null;

    /// <summary>Serves a connection if a peer dialled it; leaves it to the next otherwise, its bytes unread.</summary>
    public async Task RunAsync(ConnectionContext connection, ConnectionDelegate next, CancellationToken stopping)
    {
        bool isPeer = false;
        try
        {
            // Not until ConnectionClosed: it fires when the peer hangs up, with what it said last still unread.
            isPeer = await IsPeerAsync(connection.Transport.Input, stopping).ConfigureAwait(false);
            if (isPeer)
            {
                await ServeAsync(connection, stopping).ConfigureAwait(false);
                return;
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or SocketException
            or ConnectionAbortedException)
        {
            if (!stopping.IsCancellationRequested)
            {
                // The checks of load balancers reset a connection every few seconds, before its first byte.
                settings.Logger.ConnectionFailed(isPeer ? LogLevel.Information : LogLevel.Debug, connection, e);
            }

            return;
        }

        await next(connection).ConfigureAwait(false);
    }

    private async ValueTask<bool> IsPeerAsync(PipeReader input, CancellationToken ending)
    {
        using CancellationTokenSource limit = new(PrefaceTimeout, settings.Time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, ending);
        int examined = 0;
        while (true)
        {
            ReadResult result = await input.ReadAsync(either.Token).ConfigureAwait(false);
            ReadOnlySequence<byte> buffer = result.Buffer;
            int length = (int)Math.Min(buffer.Length, PeerProtocol.Preface.Length);
            bool matches = buffer.Slice(0, length).ToArray().AsSpan().SequenceEqual(PeerProtocol.Preface[..length]);
            if (matches && length == PeerProtocol.Preface.Length)
            {
                input.AdvanceTo(buffer.GetPosition(length));
                return true;
            }

            if (!matches || result.IsCompleted)
            {
                input.AdvanceTo(buffer.Start, buffer.GetPosition(examined));
                return false;
            }

            examined = length;
            input.AdvanceTo(buffer.Start, buffer.End);
        }
    }

    private async Task ServeAsync(ConnectionContext connection, CancellationToken cancellationToken)
    {
        PipeReader input = connection.Transport.Input;

        // Only the dialler asks for signs of life, so this side relies on the system's probes.
        Socket? socket = connection.Features.Get<IConnectionSocketFeature>()?.Socket;
        SocketTuning.KeepAlive(socket, settings.KeepAliveInterval, settings.KeepAliveTimeout, settings.Logger);
        if (await AcceptAsync(connection, cancellationToken).ConfigureAwait(false) is not { } accepted)
        {
            return;
        }

        (NodeId from, PeerStream stream) = accepted;
        connection.Features.Get<ConnectionLimiter.Slot>()?.Release();
        long signedAt = settings.Time.GetTimestamp();
        try
        {
            await SendAsync(connection, PeerProtocol.Write(settings.Judge.Hello, stream), cancellationToken)
                .ConfigureAwait(false);
            settings.Logger.PeerStreamOpened(from.Value, stream);
            bool isOpen = true;

            // A node that a recovery names as lost must dial again, so that the handshake can tell it.
            while (isOpen && !settings.Judge.Refuses(from))
            {
                bool isAsked = false;
                if (stream == PeerStream.Bulk && settings.Handler is IPacedHandler { IsFull: true })
                {
                    // TCP holds the sender back. Heartbeats and votes have their own connection.
                    await Task.Delay(BacklogPause, cancellationToken).ConfigureAwait(false);
                    isOpen = !connection.ConnectionClosed.IsCancellationRequested;
                }
                else
                {
                    ReadResult result = await input.ReadAsync(cancellationToken).ConfigureAwait(false);
                    isOpen = !result.IsCompleted;
                    ReadOnlySequence<byte> buffer = result.Buffer;
                    isAsked = HandOver(ref buffer, from);
                    input.AdvanceTo(buffer.Start, buffer.End);
                }

                // On a slow way the question stands behind all that was sent before it: what arrives is answered too.
                if (isAsked || settings.Time.GetElapsedTime(signedAt) >= SignInterval)
                {
                    signedAt = settings.Time.GetTimestamp();
                    await SendAsync(connection, ReadOnlyMemory<byte>.Empty, cancellationToken).ConfigureAwait(false);
                }
            }
        }
        catch (ReplicationException e)
        {
            settings.Logger.PeerMessageMalformed(from.Value, e.Message);
        }
        finally
        {
            settings.Left(from);

            // Its replies to us may be lost.
            settings.Handler.Closed(from);
        }
    }

    /// <returns>Whether the peer asked for a sign of life.</returns>
    private bool HandOver(ref ReadOnlySequence<byte> buffer, NodeId from)
    {
        // What arrived together is handled in one step, and answered by one message.
        using HeldCalls held = ReplicaHost.HoldCalls();
        bool isAsked = false;
        while (MessageFrame.TryRead(ref buffer, PeerProtocol.MessageBytesMax, out ReadOnlySequence<byte> bytes))
        {
            if (bytes.IsEmpty)
            {
                isAsked = true;
                continue;
            }

            PeerMessage message = PeerMessageCodec.Read(bytes, _minPooledBytes);
            ThrowIfForged(message, from);
            settings.Handler.Received(from, message);
            message.Release();
        }

        return isAsked;
    }

    private async Task<(NodeId From, PeerStream Stream)?> AcceptAsync(
        ConnectionContext connection, CancellationToken cancellationToken)
    {
        byte[]? notice = null;
        PeerStream stream = default;
        try
        {
            (PeerHello hello, stream) =
                PeerProtocol.Read(await ReadHelloAsync(connection.Transport.Input, cancellationToken)
                    .ConfigureAwait(false));
            NodeId authenticated = settings.UsesTls ? Authenticate(connection) : NodeId.None;

            // While the disk hangs, dialers give up and retry. Their old attempts must not pile up here.
            using CancellationTokenSource limit = new(settings.ConnectTimeout, settings.Time);
            (string? refusal, _) =
                await settings.Judge.JudgeAsync(hello, NodeId.None, authenticated, limit.Token).ConfigureAwait(false);
            notice = refusal is null
                ? null
                : await settings.Judge.NoticeForAsync(hello, authenticated, limit.Token).ConfigureAwait(false);
            refusal ??= settings.Enter(hello);
            return refusal is null ? (hello.Identity.NodeId, stream) : throw new PeerRefusedException(refusal);
        }
        catch (Exception e) when (e is PeerRefusedException or ReplicationException)
        {
            settings.Logger.PeerRefused(connection.RemoteEndPoint?.ToString() ?? "?", e.Message);
            byte[] text = PeerProtocol.WriteRefusal(e.Message, hasNotice: notice is not null);
            byte[][] frames =
                notice is null ? [text] : [text, PeerProtocol.Write(settings.Judge.Hello, stream), notice];
            foreach (byte[] frame in frames)
            {
                await SendAsync(connection, frame, cancellationToken).ConfigureAwait(false);
            }

            return null;
        }
    }

    private async ValueTask<ReadOnlySequence<byte>> ReadHelloAsync(PipeReader input, CancellationToken stopping)
    {
        using CancellationTokenSource limit = new(settings.ConnectTimeout, settings.Time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, stopping);
        while (true)
        {
            ReadResult result;
            try
            {
                result = await input.ReadAsync(either.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (!stopping.IsCancellationRequested)
            {
                throw new PeerRefusedException(
                    $"No peer handshake arrived within {settings.ConnectTimeout.TotalMilliseconds} ms.");
            }

            ReadOnlySequence<byte> buffer = result.Buffer;
            if (MessageFrame.TryRead(ref buffer, PeerProtocol.HelloBytesMax, out ReadOnlySequence<byte> hello))
            {
                hello = new ReadOnlySequence<byte>(hello.ToArray());
                input.AdvanceTo(buffer.Start);
                return hello;
            }

            input.AdvanceTo(buffer.Start, buffer.End);
            if (result.IsCompleted)
            {
                throw new MalformedMessageException("The connection ended before the peer handshake.");
            }
        }
    }

    private static async ValueTask SendAsync(
        ConnectionContext connection, ReadOnlyMemory<byte> message, CancellationToken cancellationToken) =>
        await connection.Transport.Output.WriteAsync(PeerProtocol.Frame(message.Span), cancellationToken)
            .ConfigureAwait(false);

    private NodeId Authenticate(ConnectionContext connection)
    {
        X509Certificate2? certificate = connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;
        if (certificate is null)
        {
            throw new PeerRefusedException("A peer stream needs the certificate of a node, but none was sent.");
        }

        // That an authority of ours issued it was checked at the TLS handshake.
        if (!NodeCertificateName.TryFind(certificate, out NodeCertificateName name))
        {
            throw new PeerRefusedException(
                $"A peer stream needs the certificate of a node; this is {NodeCertificateName.Describe(certificate)}.");
        }

        Guid cluster = settings.Judge.Hello.Identity.ClusterId;
        return name.ClusterId == cluster
            ? name.NodeId
            : throw new PeerRefusedException($"The certificate is for {name}; this node is of cluster {cluster:D}.");
    }

    private void ThrowIfForged(PeerMessage message, NodeId from)
    {
        NodeId self = settings.Judge.Hello.Identity.NodeId;
        if (message is RaftPeerMessage raft && (raft.Message.From != from || raft.Message.To != self))
        {
            throw new ReplicationException(
                $"Node {from} sent a message from node {raft.Message.From} to node {raft.Message.To}; "
                + $"this is node {self}.");
        }
    }
}
