using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;

namespace Replication.Grpc.Wire;

/// <summary>Sets the socket options that only tune a connection. If the system refuses one, the connection goes on
/// without it, and each logger is told once.</summary>
internal static partial class SocketTuning
{
    // Linux's options that the framework has no name for, from tcp(7).
    private const int TcpLevel = 6;
    private const int UserTimeout = 18;
    private const int NotSentLowWatermark = 25;

    private const int MaxUnsentBytes = 128 << 10;

    private static readonly ConditionalWeakTable<ILogger, ConcurrentDictionary<string, bool>> Reported = [];

    /// <summary>Sends small messages at once.</summary>
    public static void DisableDelay(Socket socket, ILogger logger) =>
        Try("TCP_NODELAY", logger, () => socket.NoDelay = true);

    /// <summary>Keeps bulk data from piling up in a socket. Data that awaits acknowledgement is not limited.</summary>
    /// <remarks>Linux takes megabytes at once. On a slow line, small calls and pings would wait behind them, and the
    /// sender would see no progress for seconds.</remarks>
    public static void LimitUnsent(Socket? socket, ILogger logger) =>
        SetOnLinux(socket, "TCP_NOTSENT_LOWAT", NotSentLowWatermark, MaxUnsentBytes, logger);

    /// <summary>Has the system close a connection that is silent for an interval and then answers no probe within the
    /// timeout, or acknowledges nothing for both together. Both are at least 1 s.</summary>
    public static void KeepAlive(Socket? socket, TimeSpan interval, TimeSpan timeout, ILogger logger)
    {
        Set("SO_KEEPALIVE", SocketOptionLevel.Socket, SocketOptionName.KeepAlive, 1);
        Set("TCP_KEEPIDLE", SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, (int)interval.TotalSeconds);
        Set("TCP_KEEPINTVL", SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 1);
        Set("TCP_KEEPCNT", SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, (int)timeout.TotalSeconds);

        // Probes are only sent while nothing is under way. Unacknowledged bytes would keep it open for minutes.
        SetOnLinux(socket, "TCP_USER_TIMEOUT", UserTimeout, (int)(interval + timeout).TotalMilliseconds, logger);

        void Set(string option, SocketOptionLevel level, SocketOptionName name, int value) =>
            Try(option, logger, () => socket?.SetSocketOption(level, name, value));
    }

    private static void SetOnLinux(Socket? socket, string option, int name, int value, ILogger logger)
    {
        if (OperatingSystem.IsLinux())
        {
            Try(option, logger, () => socket?.SetRawSocketOption(TcpLevel, name, BitConverter.GetBytes(value)));
        }
    }

    private static void Try(string option, ILogger logger, Action set)
    {
        try
        {
            set();
        }
        catch (Exception e) when (e is SocketException or PlatformNotSupportedException)
        {
            if (Reported.GetOrAdd(logger, _ => new()).TryAdd(option, true))
            {
                LogRefused(logger, option, e.Message.TrimEnd('.'));
            }
        }
        catch (ObjectDisposedException)
        {
            // The connection has ended, which its reader reports.
        }
    }

    [LoggerMessage(2042, LogLevel.Warning,
        "The system refused the socket option {Option}: {Reason}. Connections work without it. "
        + "Further refusals of this option are not logged.")]
    private static partial void LogRefused(ILogger logger, string option, string reason);
}
