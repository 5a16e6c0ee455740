using System.Net.Sockets;

namespace Replication.Grpc.Peers;

/// <summary>Has Linux acknowledge every second small message of a peer, as on a connection that answers what it gets.
/// On one that mostly listens it sends a packet for each, within the read, before the message can be handled.</summary>
/// <remarks>The system forgets this when an acknowledgement has waited in vain for a second message: it is told again
/// now and then. One reader at a time.</remarks>
/// <param name="socket">The connection; null if it is no socket.</param>
internal sealed class DelayedAcks(Socket? socket)
{
    /// <summary>After so many reads the system is told.</summary>
    public const int Reads = 64;

    // TCP_QUICKACK, tcp(7): the framework has no name for it.
    private const int TcpLevel = 6;
    private const int QuickAck = 12;

    private int _reads;

    /// <summary>Something was read.</summary>
    public void AfterRead()
    {
        if (++_reads < Reads || !OperatingSystem.IsLinux())
        {
            return;
        }

        _reads = 0;
        try
        {
            socket?.SetRawSocketOption(TcpLevel, QuickAck, [0, 0, 0, 0]);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The socket is closed, which the reader learns behind what the peer said last; or has no such option.
        }
    }
}
