using System.Net;
using System.Net.Sockets;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Remote;

/// <summary>Forwards connections to a loopback port. Frozen, it accepts connections and drops all bytes.</summary>
internal sealed class TcpRelay : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly TcpListener _listener;
    private readonly int _targetPort;
    private readonly Task _accepting;
    private long _bytes;

    public TcpRelay(int targetPort, IPEndPoint? address = null)
    {
        (_targetPort, _listener) = (targetPort, new(address ?? new IPEndPoint(IPAddress.Loopback, 0)));
        _listener.Start();
        Address = new Uri($"http://{_listener.LocalEndpoint}");
        _accepting = AcceptAsync();
    }

    public Uri Address { get; }

    /// <summary>Gets how long each chunk is held back, in either direction.</summary>
    public TimeSpan Delay { get; init; }

    /// <summary>Gets or sets the rate of each connection and direction; 0 for no limit.</summary>
    public int BytesPerSecond { get; set; }

    public bool IsFrozen { get; set; }

    public long ForwardedBytes => Interlocked.Read(ref _bytes);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting;
        _listener.Dispose();
    }

    private async Task AcceptAsync()
    {
        List<Task> connections = [];
        try
        {
            while (true)
            {
                connections.Add(RelayAsync(await _listener.AcceptSocketAsync(_stop.Token).ConfigureAwait(false)));
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task RelayAsync(Socket accepted)
    {
        using Socket client = accepted;
        using Socket server = await SocketConnector.ConnectAsync("127.0.0.1", _targetPort, _stop.Token);
        client.NoDelay = server.NoDelay = true;
        (Task requests, Task responses) = (CopyAsync(client, server), CopyAsync(server, client));
        if (await Task.WhenAny(requests, responses) == requests && requests.IsCompletedSuccessfully && !IsFrozen)
        {
            // A client that has only closed its sending side waits for the server to hang up.
            server.Shutdown(SocketShutdown.Send);
            await responses;
        }
    }

    private async Task CopyAsync(Socket from, Socket to)
    {
        Memory<byte> buffer = new byte[64 << 10];
        while (await from.ReceiveAsync(BytesPerSecond > 0 ? buffer[..4096] : buffer, _stop.Token) is var count and > 0)
        {
            await Task.Delay(Delay, _stop.Token);
            await Task.Delay(BytesPerSecond > 0 ? count * 1000 / BytesPerSecond : 0, _stop.Token);
            if (!IsFrozen)
            {
                Interlocked.Add(ref _bytes, count);
                await to.SendAsync(buffer[..count], _stop.Token);
            }
        }
    }
}
