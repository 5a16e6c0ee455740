using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Replication.TestSupport;

/// <summary>Finds ports for nodes that must know each other's addresses before they start.</summary>
/// <remarks>
/// They lie below the range from which the system takes the ports of outgoing connections, so that a killed node's port
/// is
/// still free when it comes back.
/// </remarks>
public static class FreePorts
{
    private const int Lowest = 15_000;
    private const int Highest = 32_000;

    // A UDP socket reserves the TCP port of the same number, also against other test processes, until this one ends.
    private static readonly ConcurrentBag<Socket> Reservations = [];

    /// <summary>Takes ports that nobody listens on and that no running process took before.</summary>
    /// <param name="count">How many.</param>
    /// <returns>The ports.</returns>
    public static IReadOnlyList<int> Take(int count) => [.. Enumerable.Range(0, count).Select(_ => TakeRange(1))];

    /// <summary>Takes consecutive ports.</summary>
    /// <param name="count">How many.</param>
    /// <returns>The first port.</returns>
    public static int TakeRange(int count)
    {
        for (int attempt = 0; attempt < 10_000; attempt++)
        {
            int first = Random.Shared.Next(Lowest, Highest - count);
            int taken = 0;
            while (taken < count && TryReserve(first + taken) && IsFree(first + taken))
            {
                taken++;
            }

            if (taken == count)
            {
                return first;
            }
        }

        throw new InvalidOperationException($"No {count} free ports between {Lowest} and {Highest}.");
    }

    private static bool TryReserve(int port)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            Reservations.Add(socket);
            return true;
        }
        catch (SocketException)
        {
            socket.Dispose();
            return false;
        }
    }

    private static bool IsFree(int port)
    {
        using Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
