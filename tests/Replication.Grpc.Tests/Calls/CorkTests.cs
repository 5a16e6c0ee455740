using System.Net;
using System.Net.Sockets;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Tests.Calls;

public sealed class CorkTests : IDisposable
{
    private const int Frame = (16 << 10) + 9;
    private readonly Cork _cork = new();
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);

    // Elsewhere nothing is ever held.
    private static bool CanHold => OperatingSystem.IsLinux();

    [Fact]
    public async Task The_first_frame_of_a_write_is_held_until_the_last_is_there()
    {
        await using NetworkStream stream = Connect();
        _cork.Begin(20_000);

        await stream.WriteAsync(new byte[Frame]);
        Assert.Equal(CanHold, IsCorked(stream));
        await stream.WriteAsync(new byte[100]);
        Assert.Equal(CanHold, IsCorked(stream));
        await stream.WriteAsync(new byte[20_000 - Frame]);
        Assert.False(IsCorked(stream));
    }

    [Theory]
    [InlineData(0, Frame)]
    [InlineData(16 << 10, Frame)]
    [InlineData(20_000, 100)]
    [InlineData(20_000, 20_018)]
    [InlineData(40_000, Frame)]
    public async Task Nothing_else_is_held(int begun, int written)
    {
        await using NetworkStream stream = Connect();
        _cork.Begin(begun);

        await stream.WriteAsync(new byte[written]);

        Assert.False(IsCorked(stream));
    }

    [Fact]
    public async Task A_connection_that_was_corked_by_mistake_is_free_when_the_write_ends()
    {
        await using NetworkStream other = Connect();
        await using NetworkStream meant = Connect();
        _cork.Begin(20_000);
        await other.WriteAsync(new byte[Frame]);
        await meant.WriteAsync(new byte[Frame]);
        Assert.Equal((CanHold, false), (IsCorked(other), IsCorked(meant)));

        _cork.End();
        await other.WriteAsync(new byte[Frame]);

        Assert.False(IsCorked(other));
    }

    [Fact]
    public async Task A_write_can_end_behind_its_connection()
    {
        NetworkStream stream = Connect();
        _cork.Begin(20_000);
        await stream.WriteAsync(new byte[Frame]);
        await stream.DisposeAsync();

        Assert.Null(Record.Exception(_cork.End));
    }

    public void Dispose() => _listener.Dispose();

    private static bool IsCorked(NetworkStream stream)
    {
        byte[] value = new byte[sizeof(int)];
        return CanHold && stream.Socket.GetRawSocketOption(6, 3, value) > 0 && BitConverter.ToInt32(value) != 0;
    }

    private NetworkStream Connect()
    {
        _listener.Start();
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        socket.Connect(_listener.LocalEndpoint);
        return _cork.StreamOf(socket);
    }
}
