using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace MultiRegion;

/// <summary>A TCP proxy that delays traffic between regions, and can cut the line between east and west. TLS passes
/// through it.</summary>
internal sealed class Wan(Topology topology)
{
    private static readonly TimeSpan OneWayDelay = TimeSpan.FromMilliseconds(30);
    private volatile bool _isCut;

    public Task RunAsync(CancellationToken token)
    {
        IPAddress address = topology.ListenAddress;
        List<Task> listeners =
        [
            Sockets.ServeSwitchAsync(address, topology.LineSwitch.Port, isOn => _isCut = !isOn, token),
            .. Region.All.Select(region => Sockets.ServeAsync(
                address, topology.Route(region).Port, caller => ForwardAsync(caller, region, token), token)),
        ];
        if (topology.InContainers)
        {
            // The regions' networks are internal, so a browser reaches them through this container.
            listeners.AddRange(Region.All.Select(region => Sockets.ServeAsync(
                address, topology.PublishedPort(region), browser => RelayAsync(browser, topology.Http(region), token),
                token)));
        }

        return Task.WhenAll(listeners);
    }

    private static async Task RelayAsync(Stream browser, DnsEndPoint http, CancellationToken token)
    {
        using TcpClient target = new() { NoDelay = true };
        await target.ConnectAsync(http.Host, http.Port, token);
        NetworkStream node = target.GetStream();
        await Task.WhenAny(browser.CopyToAsync(node, token), node.CopyToAsync(browser, token));
    }

    private async Task ForwardAsync(Stream caller, Region to, CancellationToken token)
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
        await target.ConnectAsync(topology.Node(to).Host, topology.Node(to).Port, token);
        NetworkStream node = target.GetStream();
        await Task.WhenAll(PumpAsync(caller, node, IsCut, closed), PumpAsync(node, caller, IsCut, closed));

        // The arbiter calls nobody, so only east and west call each other.
        bool IsCut() => _isCut && to != Region.North;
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
}
