using System.Buffers;
using System.Net.Sockets;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Grpc.Peers;

/// <summary>One of the two connections that this node dials to a peer: sends messages, hears signs of life.</summary>
/// <remarks>
/// No call stands between a message and the socket: who queues a message that finds the connection idle has written it
/// when the call returns. One sender, one listener.
/// </remarks>
internal sealed class PeerConnection : IDisposable
{
    public const string ClosedByPeer = "The peer closed the connection.";

    private const int WriteBytesAim = 128 << 10;
    private readonly PeerLinkSettings _settings;
    private readonly PeerQueue _queue;
    private readonly Socket _socket;
    private readonly Stream _stream;
    private long _heardAt;
    private volatile bool _hasSentAll;

    private PeerConnection(PeerLinkSettings settings, PeerQueue queue, Socket socket, Stream stream)
    {
        (_settings, _queue, _socket, _stream) = (settings, queue, socket, stream);
    }

    /// <summary>Gets the agreed protocol version.</summary>
    public int Version { get; private set; }

    /// <summary>Gets the start of the peer that has answered.</summary>
    public Boot PeerStart { get; private set; }

    /// <summary>Dials and exchanges hellos.</summary>
    /// <exception cref="TimeoutException">It took longer than the connect timeout.</exception>
    /// <exception cref="PeerRefusedException">One side refused the other.</exception>
    /// <exception cref="IOException">Nobody answers there, or not as a peer does.</exception>
    public static async Task<PeerConnection> DialAsync(
        PeerLinkSettings settings, PeerStream kind, PeerQueue queue, IPeerJudge judge, CancellationToken stopping)
    {
        using CancellationTokenSource limit = new(settings.ConnectTimeout, settings.Time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, stopping);
        try
        {
            (Socket socket, Stream stream) = await OpenAsync(settings, either.Token).ConfigureAwait(false);
            PeerConnection connection = new(settings, queue, socket, stream);
            try
            {
                await connection.GreetAsync(kind, judge, either.Token).ConfigureAwait(false);
                return connection;
            }
            catch
            {
                connection.Dispose();
                throw;
            }
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            throw new TimeoutException(
                $"The connection did not open within {settings.ConnectTimeout.TotalMilliseconds} ms.");
        }
    }

    /// <summary>Sends what is queued, until the connection breaks or the token fires. Ends well when the queue was
    /// completed and all is sent; the peer then hangs up.</summary>
    public async Task SendAllAsync(Action lost, CancellationToken stopping)
    {
        using PooledWriter frames = new();
        List<PeerMessage> sending = [];
        using CancellationTokenRegistration stop = stopping.Register(_queue.AskForLife);
        while (await _queue.WaitAsync().ConfigureAwait(false))
        {
            stopping.ThrowIfCancellationRequested();
            if (_queue.TakeLoss())
            {
                lost();
            }

            // Everything that came while the last write ran leaves in one.
            while (frames.Count < WriteBytesAim && _queue.TryTake(out PeerMessage? message))
            {
                (int, int) start = frames.BeginFrame();
                if (message is not null)
                {
                    PeerMessageCodec.Write(message, frames);
                    sending.Add(message);
                }

                frames.EndFrame(start);
            }

            for (int part = 0; part < frames.Parts; part++)
            {
                if (frames[part] is { IsEmpty: false } bytes)
                {
                    await _stream.WriteAsync(bytes, stopping).ConfigureAwait(false);
                }
            }

            frames.Clear();
            sending.ForEach(static sent => sent.Release());
            sending.Clear();
        }

        _hasSentAll = true;
        _socket.Shutdown(SocketShutdown.Send);
    }

    /// <summary>Takes signs of life in, until the peer closes the connection or the token fires.</summary>
    public async Task ListenAsync(CancellationToken stopping)
    {
        byte[] ignored = new byte[64];
        while (await _stream.ReadAsync(ignored, stopping).ConfigureAwait(false) > 0)
        {
            // Empty frames; a later version may say more.
            Volatile.Write(ref _heardAt, _settings.Time.GetTimestamp());
        }

        if (!_hasSentAll)
        {
            throw new IOException(ClosedByPeer);
        }
    }

    /// <summary>Asks for a sign of life at each interval, until it is stopped.</summary>
    /// <exception cref="TimeoutException">Nothing came in time.</exception>
    public async Task WatchAsync(CancellationToken stopping)
    {
        // From here on: the other connection may have taken long to open, and nobody asked meanwhile.
        Volatile.Write(ref _heardAt, _settings.Time.GetTimestamp());
        TimeSpan longest = _settings.KeepAliveInterval + _settings.KeepAliveTimeout;
        using PeriodicTimer timer = new(_settings.KeepAliveInterval, _settings.Time);

        // A wait that is cancelled takes a stack trace: the first of a process holds the pool up for tens of
        // milliseconds, just when a peer was lost.
        using CancellationTokenRegistration stop = stopping.Register(timer.Dispose);
        while (await timer.WaitForNextTickAsync(CancellationToken.None).ConfigureAwait(false))
        {
            TimeSpan silence = _settings.Time.GetElapsedTime(Volatile.Read(ref _heardAt));
            if (silence > longest)
            {
                throw new TimeoutException($"The peer did not respond for {silence.TotalSeconds:0.0} s.");
            }

            _queue.AskForLife();
        }
    }

    public void Dispose() => _stream.Dispose();

    private static async Task<(Socket Socket, Stream Stream)> OpenAsync(
        PeerLinkSettings settings, CancellationToken cancellationToken)
    {
        Socket socket = await SocketConnector.ConnectAsync(
            settings.Address.Host, settings.Address.Port, settings.Resolver, settings.Rotation, cancellationToken)
            .ConfigureAwait(false);
        Stream stream = new NetworkStream(socket, ownsSocket: true);
        SocketTuning.DisableDelay(socket, settings.Logger);
        return (socket, settings.Tls is null
            ? stream
            : await HandshakeStream.AuthenticateAsync(stream, settings.Tls(), cancellationToken).ConfigureAwait(false));
    }

    private async Task GreetAsync(PeerStream kind, IPeerJudge judge, CancellationToken cancellationToken)
    {
        byte[] greeting = [.. PeerProtocol.Preface, .. PeerProtocol.Frame(PeerProtocol.Write(judge.Hello, kind))];
        await _stream.WriteAsync(greeting, cancellationToken).ConfigureAwait(false);
        NodeId authenticated = _settings.Tls is null ? NodeId.None : _settings.Peer;
        PeerHello hello;
        try
        {
            hello = await ReadHelloAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (PeerRefusedException refused) when (refused.HasNotice)
        {
            hello = await ReadHelloAsync(cancellationToken).ConfigureAwait(false);
            byte[] notice = await ReadFrameAsync(PeerProtocol.NoticeBytesMax, cancellationToken).ConfigureAwait(false);
            await judge.TakeRefusalAsync(hello, _settings.Peer, authenticated, notice, cancellationToken)
                .ConfigureAwait(false);
            throw;
        }

        (string? refusal, int version) =
            await judge.JudgeAsync(hello, _settings.Peer, authenticated, cancellationToken).ConfigureAwait(false);
        Version = refusal is null ? version : throw new PeerRefusedException(refusal);
        PeerStart = hello.Boots.Latest;
    }

    private async Task<PeerHello> ReadHelloAsync(CancellationToken cancellationToken)
    {
        byte[] answer = await ReadFrameAsync(PeerProtocol.HelloBytesMax, cancellationToken).ConfigureAwait(false);
        return PeerProtocol.Read(new ReadOnlySequence<byte>(answer)).Hello;
    }

    private async Task<byte[]> ReadFrameAsync(int maxBytes, CancellationToken cancellationToken)
    {
        byte[] header = new byte[MessageFrame.HeaderBytes];
        await _stream.ReadExactlyAsync(header, cancellationToken).ConfigureAwait(false);
        byte[] frame = new byte[MessageFrame.LengthOf(header, maxBytes)];
        await _stream.ReadExactlyAsync(frame, cancellationToken).ConfigureAwait(false);
        return frame;
    }
}
