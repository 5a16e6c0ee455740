using System.Net;
using System.Net.Sockets;

namespace Replication.SystemTests.Etcd;

/// <summary>Spreads TCP connections over loopback ports, which a failover replaces.</summary>
internal sealed class LoadBalancer : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _connections = [];
    private readonly Task _accepting;

    public LoadBalancer(IReadOnlyList<int> ports)
    {
        Ports = ports;
        _listener.Start();
        _accepting = Task.Run(AcceptAsync);
    }

    public IReadOnlyList<int> Ports { get; set; }

    public string Url => $"http://{_listener.LocalEndpoint}";

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(_connections).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _listener.Dispose();
        _stop.Dispose();
    }

    private async Task AcceptAsync()
    {
        while (true)
        {
            _connections.Add(ForwardAsync(await _listener.AcceptTcpClientAsync(_stop.Token)));
        }
    }

    private async Task ForwardAsync(TcpClient accepted)
    {
        using TcpClient client = accepted;
        using TcpClient server = new(AddressFamily.InterNetwork);
        client.NoDelay = server.NoDelay = true;
        await server.ConnectAsync(IPAddress.Loopback, Ports[_connections.Count % Ports.Count], _stop.Token);
        await Task.WhenAny(
            client.GetStream().CopyToAsync(server.GetStream(), _stop.Token),
            server.GetStream().CopyToAsync(client.GetStream(), _stop.Token));
    }
}
