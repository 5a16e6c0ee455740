using System.Net;
using System.Net.Sockets;

namespace Replication.SystemTests.Databases;

/// <summary>Forwards connections to a loopback port, with the faults of a network that sends no resets.</summary>
internal sealed class DatabaseProxy : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly Task _accepting;
    private volatile int _generation;
    private volatile bool _isSilent;
    private volatile int _closedByClients;

    public DatabaseProxy(int target)
    {
        Target = target;
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    /// <summary>Gets or sets the port to which new connections lead.</summary>
    public int Target { get; set; }

    public TimeSpan RoundTrip { get; set; }

    /// <summary>Gets whether PostgreSQL's <c>BackendKeyData</c> gets another process id, as from a pooler.</summary>
    public bool ChangesProcessIds { get; init; }

    /// <summary>Gets or sets whether all bytes are dropped. Connections of that time stay dead.</summary>
    public bool IsSilent
    {
        get => _isSilent;
        set
        {
            _isSilent = value;
            Forget();
        }
    }

    /// <summary>Gets how many of the dead connections their clients have closed.</summary>
    public int ClosedByClients => _closedByClients;

    /// <summary>Drops all further bytes of the existing connections.</summary>
    public void Forget() => Interlocked.Increment(ref _generation);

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
                connections.Add(RelayAsync(await _listener.AcceptSocketAsync(_stop.Token)));
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task RelayAsync(Socket accepted)
    {
        int generation = _generation;
        using Socket client = accepted, server = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        client.NoDelay = true;
        await server.ConnectAsync(IPAddress.Loopback, Target, _stop.Token);
        Task requests = CopyAsync(client, server), responses = CopyAsync(server, client);
        await Task.WhenAny(requests, responses);
        if (IsDead())
        {
            await requests.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Interlocked.Increment(ref _closedByClients);
        }

        bool IsDead() => _isSilent || generation != _generation;

        async Task CopyAsync(Socket from, Socket to)
        {
            Memory<byte> buffer = new byte[64 << 10];
            while (await from.ReceiveAsync(buffer, _stop.Token) is var count and > 0)
            {
                await Task.Delay(RoundTrip / 2, _stop.Token);
                if (ChangesProcessIds && buffer.Span[..count].IndexOf("K\0\0\0\f"u8) is >= 0 and int message)
                {
                    buffer.Span[message + 5] ^= 0x40;
                }

                if (!IsDead())
                {
                    await to.SendAsync(buffer[..count], _stop.Token);
                }
            }
        }
    }
}
