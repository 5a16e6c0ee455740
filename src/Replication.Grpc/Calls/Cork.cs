using System.Net.Sockets;

namespace Replication.Grpc.Calls;

/// <summary>Has the frames of one write of a channel leave together, on Linux. Callable from any thread.</summary>
/// <remarks>
/// The HTTP client writes each frame of 16 KiB by itself, and each would wake the server. The kernel holds the bytes
/// (<c>TCP_CORK</c>, tcp(7)): so they keep their order, full packets leave at once, and the rest after 200 ms at most.
/// Which connection a write takes isn't known here; if another is corked by mistake, then until the write ends.
/// </remarks>
internal sealed class Cork
{
    private const int FrameBytes = 16 << 10;
    private const int TcpLevel = 6;
    private const int TcpCork = 3;

    // Where a server's window closes between the frames, other calls of the connection wait too, for those 200 ms.
    // Two frames are half of the smallest usual window.
    private const int BytesMax = 2 * FrameBytes;

    private readonly Lock _lock = new();
    private Socket? _corked;
    private int _toCome;

    /// <summary>Gets the stream of a connection of the channel; it owns the socket.</summary>
    public NetworkStream StreamOf(Socket socket) => new CorkedStream(this, socket);

    /// <summary>A write begins; <see cref="End"/> follows.</summary>
    /// <param name="bytes">How many bytes it has.</param>
    public void Begin(int bytes)
    {
        if (bytes is > FrameBytes and <= BytesMax && OperatingSystem.IsLinux())
        {
            lock (_lock)
            {
                _toCome = bytes;
            }
        }
    }

    /// <summary>The write is over, also if it failed: nothing is held any more.</summary>
    public void End()
    {
        lock (_lock)
        {
            _toCome = 0;
            if (_corked is { } socket)
            {
                _corked = null;
                Set(socket, isCorked: false);
            }
        }
    }

    private static void Set(Socket socket, bool isCorked)
    {
        try
        {
            socket.SetRawSocketOption(TcpLevel, TcpCork, BitConverter.GetBytes(isCorked ? 1 : 0));
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection is gone, which its reader learns.
        }
    }

    /// <returns>Whether these are the last bytes for which the socket was corked.</returns>
    private bool Count(Socket socket, int bytes)
    {
        lock (_lock)
        {
            if (_corked is null && bytes >= FrameBytes && bytes < _toCome)
            {
                _corked = socket;
                Set(socket, isCorked: true);
            }

            return _corked == socket && (_toCome -= bytes) <= 0;
        }
    }

    private sealed class CorkedStream(Cork cork, Socket socket) : NetworkStream(socket, ownsSocket: true)
    {
        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            bool isLast = cork.Count(Socket, buffer.Length);
            ValueTask write = base.WriteAsync(buffer, cancellationToken);
            if (isLast)
            {
                cork.End();
            }

            return write;
        }
    }
}
