using System.Net.Sockets;

namespace Replication.Grpc.Wire;

/// <summary>Keeps bulk data from piling up in a socket.</summary>
/// <remarks>Linux takes megabytes at once. On a slow line, small calls and pings would wait behind them, and the sender
/// would see no progress for seconds.</remarks>
internal static class SendBuffer
{
    // TCP_NOTSENT_LOWAT, which the framework has no name for. It does not limit the data that awaits acknowledgement.
    private const int TcpLevel = 6;
    private const int NotSentLowWatermark = 25;
    private const int MaxUnsentBytes = 128 << 10;

    public static void LimitUnsent(Socket? socket)
    {
        try
        {
            if (OperatingSystem.IsLinux())
            {
                socket?.SetRawSocketOption(TcpLevel, NotSentLowWatermark, BitConverter.GetBytes(MaxUnsentBytes));
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // Some sandboxes lack the option, or the connection has already ended.
        }
    }
}
