using System.Diagnostics;
using System.Net.Sockets;
using System.Threading.Channels;

namespace MultiRegion;

/// <summary>A TCP proxy that delays traffic between regions and can cut one off. TLS passes through it.</summary>
internal sealed class Wan(Topology topology)
{
    private const byte NoRegion = byte.MaxValue;
    private static readonly TimeSpan OneWayDelay = TimeSpan.FromMilliseconds(40);
    private volatile string? _isolated;

    public static Task CutAsync(Topology topology, string region, CancellationToken token) =>
        SendControlAsync(topology, (byte)Array.IndexOf(Topology.Regions, region), token);

    public static Task HealAsync(Topology topology, CancellationToken token) =>
        SendControlAsync(topology, NoRegion, token);

    public Task RunAsync(CancellationToken token)
    {
        List<Task> listeners =
        [
            .. from region in Topology.Regions
               from node in Node.All
               where node.Region != region
               select AcceptAsync(
                   Listen(topology.Route(region, node).Port), s => ForwardAsync(s, region, node, token), token),
        ];
        listeners.Add(AcceptAsync(Listen(topology.BasePort), s => ServeControlAsync(s, token), token));
        if (topology.InContainers)
        {
            // The regions' networks are internal, so a browser reaches the nodes through this container.
            listeners.AddRange(Node.All.Select(topology.Dashboard).Select(dashboard =>
                AcceptAsync(Listen(dashboard.Port), s => RelayAsync(s, dashboard, token), token)));
        }

        return Task.WhenAll(listeners);
    }

    // A control request is one byte, the index of the region to isolate. It is echoed once it is in effect.
    private static async Task SendControlAsync(Topology topology, byte region, CancellationToken token)
    {
        using TcpClient client = new();
        await client.ConnectAsync(topology.WanHost, topology.BasePort, token);
        byte[] message = [region];
        await client.GetStream().WriteAsync(message, token);
        await client.GetStream().ReadExactlyAsync(message, token);
    }

    private static async Task RelayAsync(Stream browser, Uri dashboard, CancellationToken token)
    {
        using TcpClient target = new() { NoDelay = true };
        await target.ConnectAsync(dashboard.Host, dashboard.Port, token);
        NetworkStream node = target.GetStream();
        await Task.WhenAny(browser.CopyToAsync(node, token), node.CopyToAsync(browser, token));
    }

    private async Task ServeControlAsync(Stream caller, CancellationToken token)
    {
        byte[] message = new byte[1];
        await caller.ReadExactlyAsync(message, token);
        _isolated = Topology.Regions.ElementAtOrDefault(message[0]);
        await caller.WriteAsync(message, token);
    }

    private TcpListener Listen(int port)
    {
        TcpListener listener = new(topology.ListenAddress, port);
        listener.Start();
        return listener;
    }

    private static async Task AcceptAsync(TcpListener listener, Func<Stream, Task> serve, CancellationToken token)
    {
        List<Task> connections = [];
        using (listener)
        {
            while (!token.IsCancellationRequested)
            {
                connections.RemoveAll(connection => connection.IsCompletedSuccessfully);
                await UntilClosedAsync(AcceptOneAsync());
            }
        }

        await Task.WhenAll(connections);

        async Task AcceptOneAsync() =>
            connections.Add(UntilClosedAsync(ServeAsync(await listener.AcceptSocketAsync(token))));

        async Task ServeAsync(Socket socket)
        {
            using NetworkStream stream = new(socket, ownsSocket: true);
            socket.NoDelay = true;
            await serve(stream);
        }
    }

    private async Task ForwardAsync(Stream caller, string from, Node to, CancellationToken token)
    {
        using var closed = CancellationTokenSource.CreateLinkedTokenSource(token);
        if (IsCut())
        {
            // The caller gets no response until it gives up, or at most for this long.
            closed.CancelAfter(TimeSpan.FromSeconds(2));
            await caller.CopyToAsync(Stream.Null, closed.Token);
            return;
        }

        using TcpClient target = new() { NoDelay = true };
        await target.ConnectAsync(topology.Address(to).Host, topology.Address(to).Port, token);
        NetworkStream node = target.GetStream();
        await Task.WhenAll(PumpAsync(caller, node, IsCut, closed), PumpAsync(node, caller, IsCut, closed));

        bool IsCut() => _isolated == from || _isolated == to.Region;
    }

    private static Task PumpAsync(Stream source, Stream target, Func<bool> isCut, CancellationTokenSource closed)
    {
        var inFlight = Channel.CreateBounded<(long Sent, byte[] Bytes)>(256);
        return Task.WhenAll(ReceiveAsync(), DeliverAsync());

        async Task ReceiveAsync()
        {
            try
            {
                byte[] buffer = new byte[16 * 1024];
                while (await source.ReadAsync(buffer, closed.Token) is > 0 and int count)
                {
                    await inFlight.Writer.WriteAsync((Stopwatch.GetTimestamp(), buffer[..count]), closed.Token);
                }
            }
            finally
            {
                inFlight.Writer.Complete();
            }
        }

        async Task DeliverAsync()
        {
            try
            {
                await foreach ((long sent, byte[] bytes) in inFlight.Reader.ReadAllAsync(closed.Token))
                {
                    TimeSpan left = OneWayDelay - Stopwatch.GetElapsedTime(sent);
                    await Task.Delay(Math.Max(0, (int)Math.Ceiling(left.TotalMilliseconds)), closed.Token);
                    await UntilHealedAsync();
                    await target.WriteAsync(bytes, closed.Token);
                }

                await UntilHealedAsync();
            }
            finally
            {
                await closed.CancelAsync();
            }
        }

        // A partition is silent. Closing the connection would let nodes notice it sooner than they really can.
        async Task UntilHealedAsync()
        {
            while (isCut())
            {
                await Task.Delay(50, closed.Token);
            }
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
