using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Replication.Grpc.Tests.Calls;

/// <summary>A gRPC client whose test controls each HTTP/2 frame. Streams start with the default window.</summary>
internal sealed class RawHttp2Client : IDisposable
{
    public const int Window = 65_535;

    private const byte Data = 0, Headers = 1, Reset = 3, Settings = 4, Ping = 6, GoAway = 7, WindowUpdate = 8;
    private const byte EndStream = 1, Ack = 1, EndHeaders = 4;

    private readonly TcpClient _tcp = new() { NoDelay = true };
    private int _stream = -1;

    public async Task ConnectAsync(int port)
    {
        await _tcp.ConnectAsync(IPAddress.Loopback, port);
        await SendAsync(
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(Settings, 0, 0, []),
            .. Frame(WindowUpdate, 0, 0, Number(1 << 30)),
        ]);
    }

    /// <summary>Starts a call with up to 16 KiB of its body; by default one empty message.</summary>
    public Task CallAsync(string path, byte[]? body = null, bool ends = true)
    {
        _stream += 2;
        byte[] headers =
        [
            .. Header(":method", "POST"), .. Header(":scheme", "http"), .. Header(":path", path),
            .. Header(":authority", "localhost"), .. Header("content-type", "application/grpc"),
        ];
        byte[] data = Frame(Data, ends ? EndStream : default, _stream, body ?? new byte[5]);
        return SendAsync([.. Frame(Headers, EndHeaders, _stream, headers), .. data]);
    }

    /// <summary>Widens the call's window, with a PING in the same packet.</summary>
    public Task GrantAndPingAsync(int bytes) =>
        SendAsync([.. Frame(WindowUpdate, 0, _stream, Number(bytes)), .. Frame(Ping, 0, 0, new byte[8])]);

    /// <summary>Reads the server's first frame, and returns the window of a stream in it.</summary>
    public async Task<int> ReadWindowAsync()
    {
        byte[] header = new byte[9];
        await _tcp.GetStream().ReadExactlyAsync(header);
        byte[] settings = new byte[header[2]];
        await _tcp.GetStream().ReadExactlyAsync(settings);
        return BinaryPrimitives.ReadInt32BigEndian(settings.Chunk(6).Single(setting => setting[1] == 4).AsSpan(2));
    }

    public Task CancelAsync() => SendAsync(Frame(Reset, 0, _stream, Number(8)));

    /// <summary>Reads until the response ends or has brought so much more data, and returns the amount.</summary>
    public async Task<int> ReadAsync(int bytes = int.MaxValue)
    {
        using CancellationTokenSource patience = new(Wait.Patience);
        byte[] header = new byte[9];
        int read = 0;
        while (read < bytes)
        {
            await _tcp.GetStream().ReadExactlyAsync(header, patience.Token);
            byte[] payload = new byte[BinaryPrimitives.ReadUInt32BigEndian(header) >> 8];
            await _tcp.GetStream().ReadExactlyAsync(payload, patience.Token);
            (byte type, byte flags) = (header[3], header[4]);
            Assert.False(type is Reset or GoAway, $"The server sent a frame of type {type}.");
            read += type == Data ? payload.Length : 0;
            if (type == Ping && flags != Ack)
            {
                await SendAsync(Frame(Ping, Ack, 0, payload));
            }
            else if (type == Headers && (flags & EndStream) != 0)
            {
                break;
            }
        }

        return read;
    }

    public void Dispose() => _tcp.Dispose();

    private static byte[] Number(int value) => BitConverter.GetBytes(IPAddress.HostToNetworkOrder(value));

    private static byte[] Frame(byte type, byte flags, int stream, byte[] payload) =>
        [.. Number((payload.Length << 8) | type), flags, .. Number(stream), .. payload];

    private static byte[] Header(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];

    private Task SendAsync(byte[] bytes) => _tcp.GetStream().WriteAsync(bytes).AsTask();
}
