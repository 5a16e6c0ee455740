using System.Net;
using System.Net.Sockets;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Wire;

public sealed class SocketConnectorTests : IDisposable
{
    private static readonly IPAddress Other = IPAddress.Parse("127.0.0.2");
    private readonly CancellationTokenSource _patience = new(TimeSpan.FromSeconds(30));
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly Socket _other = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

    public SocketConnectorTests() => _listener.Start();

    private int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public void Dispose()
    {
        _listener.Dispose();
        _other.Dispose();
        _patience.Dispose();
    }

    [LinuxTheory("Binds 127.0.0.2 and fills its accept queue.")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_silent_or_refusing_first_address_does_not_hide_the_second(bool isSilent)
    {
        _other.Bind(new IPEndPoint(Other, Port));
        using TcpClient filler = new();
        if (isSilent)
        {
            // Linux drops connection requests while the accept queue is full.
            _other.Listen(0);
            await filler.ConnectAsync(Other, Port);
        }

        using Socket socket = await ConnectAsync(new(_ => [Other, IPAddress.Loopback]), _patience.Token);

        Assert.Equal(IPAddress.Loopback, ((IPEndPoint)socket.RemoteEndPoint!).Address.MapToIPv4());
    }

    [LinuxTheory("Binds 127.0.0.2.")]
    [InlineData(0, SocketError.HostNotFound)]
    [InlineData(2, SocketError.ConnectionRefused)]
    public async Task Without_a_working_address_the_cause_is_reported(int addresses, SocketError expected)
    {
        _other.Bind(new IPEndPoint(Other, Port));
        SocketException error = await Assert.ThrowsAsync<SocketException>(
            () => ConnectAsync(new(_ => [.. Enumerable.Repeat(Other, addresses)]), _patience.Token));

        Assert.Equal(expected, error.SocketErrorCode);
    }

    [Fact]
    public async Task A_slow_lookup_blocks_neither_caller_nor_pool_and_serves_the_retry()
    {
        using ManualResetEventSlim answer = new();
        using CancellationTokenSource giveUp = new();
        List<bool> onPool = [];
        HostResolver resolver = new(_ =>
        {
            onPool.Add(Thread.CurrentThread.IsThreadPoolThread);
            answer.Wait(_patience.Token);
            return [IPAddress.Loopback];
        });

        Task first = ConnectAsync(resolver, giveUp.Token);
        await giveUp.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        Task<Socket> retry = ConnectAsync(resolver, _patience.Token);
        answer.Set();
        using Socket socket = await retry;

        Assert.Equal([false], onPool);
    }

    private Task<Socket> ConnectAsync(HostResolver resolver, CancellationToken token) =>
        SocketConnector.ConnectAsync("localhost", Port, resolver, rotation: 0, token);
}
