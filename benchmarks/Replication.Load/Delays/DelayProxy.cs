using System.Buffers;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Replication.Load.Delays;

/// <summary>A TCP proxy on loopback that holds all bytes for half a round trip in each direction.</summary>
/// <remarks>A connection ends when both sides have closed it.</remarks>
internal sealed class DelayProxy : IDisposable
{
    // Enough for a gigabyte a second at a round trip of 60 ms.
    private const int MaxHeldBytes = 32 << 20;

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly int _targetPort;
    private readonly double _oneWay;
    private readonly Task _accepting;
    private int _connections;
    private long _carriedBytes;

    public DelayProxy(int targetPort, double roundTripMilliseconds)
    {
        if (!OperatingSystem.IsLinux())
        {
            throw new InvalidOperationException("Network delays need Linux.");
        }

        (_targetPort, _oneWay) = (targetPort, roundTripMilliseconds / 2);
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    /// <summary>Gets how many connections are open.</summary>
    public int Connections => Volatile.Read(ref _connections);

    /// <summary>Gets the bytes of both directions.</summary>
    public long CarriedBytes => Volatile.Read(ref _carriedBytes);

    public void Dispose()
    {
        _listener.Dispose();
        Task.WaitAny(_accepting);
    }

    private async Task AcceptAsync()
    {
        while (true)
        {
            Socket client = await _listener.AcceptSocketAsync().ConfigureAwait(false);
            _ = Task.Run(() => ServeAsync(client));
        }
    }

    private async Task ServeAsync(Socket accepted)
    {
        using Socket client = accepted;
        using Socket server = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        client.NoDelay = true;

        // After an asynchronous call, every packet would also wake the framework's socket thread.
        server.Connect(IPAddress.Loopback, _targetPort);
        Task up = PreciseWait.OnThread(() => Carry(client, server));
        Task down = PreciseWait.OnThread(() => Carry(server, client));
        Interlocked.Increment(ref _connections);
        try
        {
            // An error in either direction closes both sockets.
            await await Task.WhenAny(up, down);
            await Task.WhenAll(up, down);
        }
        finally
        {
            Interlocked.Decrement(ref _connections);
        }
    }

    private void Carry(Socket from, Socket to)
    {
        Queue<(byte[] Bytes, int Length, long Due)> held = [];
        byte[] buffer = new byte[256 << 10];
        long heldBytes = 0;
        bool isOpen = true;
        while (isOpen || held.Count > 0)
        {
            int descriptor = isOpen && heldBytes < MaxHeldBytes ? (int)from.Handle : -1;
            ObjectDisposedException.ThrowIf(from.SafeHandle.IsClosed, from);
            if (PreciseWait.Until(descriptor, held.Count > 0 ? held.Peek().Due : null) != 0)
            {
                long due = PreciseWait.After(_oneWay);
                int length = from.Receive(buffer);
                byte[] copy = ArrayPool<byte>.Shared.Rent(length);
                buffer.AsSpan(0, length).CopyTo(copy);
                held.Enqueue((copy, length, due));
                heldBytes += length;
                isOpen = length > 0;
            }

            while (held.Count > 0 && held.Peek().Due <= Stopwatch.GetTimestamp())
            {
                (byte[] bytes, int length, _) = held.Dequeue();
                to.Send(bytes.AsSpan(0, length));
                heldBytes -= length;
                Interlocked.Add(ref _carriedBytes, length);
                ArrayPool<byte>.Shared.Return(bytes);
            }
        }

        to.Shutdown(SocketShutdown.Send);
    }
}
