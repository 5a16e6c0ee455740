using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Replication.Load;
using Replication.Load.Delays;

namespace Replication.Benchmarks.Tests;

public class DelayTests
{
    [Fact]
    public void Each_delay_has_an_option() => Assert.Equal(
        new InjectedDelays(Peer: 60, Client: 20, Flush: 2, Read: 0.5),
        LoadOptions.Parse("--peer-delay 60 --client-delay 20 --flush-delay 2 --read-delay 0.5".Split(' ')).Delays);

    [Theory]
    [InlineData("0,5")]
    [InlineData("2ms")]
    [InlineData("NaN")]
    [InlineData("1001")]
    public void A_bad_delay_is_named(string text) => Assert.Contains(
        $"--peer-delay is \"{text}\"",
        Assert.Throws<FormatException>(() => LoadOptions.Parse(["--peer-delay", text])).Message,
        StringComparison.Ordinal);

    [LinuxFact("The proxy waits with ppoll.")]
    public async Task A_proxy_delivers_every_byte_in_order_and_not_before_its_delay()
    {
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        using DelayProxy proxy = new(((IPEndPoint)listener.LocalEndpoint).Port, roundTripMilliseconds: 400);
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, proxy.Port, limit.Token);
        using TcpClient server = await listener.AcceptTcpClientAsync(limit.Token);
        byte[] sent = new byte[1 << 20];
        byte[] received = new byte[sent.Length];
        new Random(1).NextBytes(sent);

        foreach ((TcpClient from, TcpClient to) in new[] { (client, server), (server, client) })
        {
            Array.Clear(received);
            Stopwatch clock = Stopwatch.StartNew();
            await Task.WhenAll(
                from.GetStream().WriteAsync(sent, limit.Token).AsTask(),
                to.GetStream().ReadExactlyAsync(received, limit.Token).AsTask());

            Assert.InRange(clock.ElapsedMilliseconds, 199, long.MaxValue);
            Assert.Equal(sent, received);
        }
    }
}
