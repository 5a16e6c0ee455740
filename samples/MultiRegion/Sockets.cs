using System.Net;
using System.Net.Sockets;

namespace MultiRegion;

/// <summary>Small TCP servers, and the switches with which the scenario causes its outage.</summary>
internal static class Sockets
{
    /// <summary>Sets a switch. The request is one byte, which is echoed once it is in effect.</summary>
    public static async Task SwitchAsync(DnsEndPoint address, bool isOn, CancellationToken token)
    {
        using TcpClient client = new();
        await client.ConnectAsync(address.Host, address.Port, token);
        byte[] message = [isOn ? (byte)1 : (byte)0];
        await client.GetStream().WriteAsync(message, token);
        await client.GetStream().ReadExactlyAsync(message, token);
    }

    public static Task ServeSwitchAsync(IPAddress address, int port, Action<bool> set, CancellationToken token) =>
        ServeAsync(address, port, token: token, serve: async caller =>
        {
            byte[] message = new byte[1];
            await caller.ReadExactlyAsync(message, token);
            set(message[0] != 0);
            await caller.WriteAsync(message, token);
        });

    public static async Task ServeAsync(IPAddress address, int port, Func<Stream, Task> serve, CancellationToken token)
    {
        List<Task> connections = [];
        using TcpListener listener = new(address, port);
        listener.Start();
        while (!token.IsCancellationRequested)
        {
            connections.RemoveAll(connection => connection.IsCompletedSuccessfully);
            await UntilClosedAsync(AcceptAsync());
        }

        await Task.WhenAll(connections);

        async Task AcceptAsync() =>
            connections.Add(UntilClosedAsync(ServeOneAsync(await listener.AcceptSocketAsync(token))));

        async Task ServeOneAsync(Socket socket)
        {
            using NetworkStream stream = new(socket, ownsSocket: true);
            socket.NoDelay = true;
            await serve(stream);
        }
    }

    private static async Task UntilClosedAsync(Task connection)
    {
        try
        {
            await connection;
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
        {
            // Callers reconnect.
        }
    }
}
