using System.Buffers;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Unicode;

namespace Replication.Load.Valkey;

/// <summary>A blocking connection to Valkey on loopback.</summary>
/// <remarks>It does less for each command than a client library, whose CPU time the servers would lack.</remarks>
internal sealed class ValkeyConnection : IDisposable
{
    private readonly NetworkStream _stream;
    private readonly ArrayBufferWriter<byte> _unsent = new();

    public ValkeyConnection(int port)
    {
        TcpClient client = new(AddressFamily.InterNetwork) { NoDelay = true, ReceiveTimeout = 60_000 };
        client.Connect(IPAddress.Loopback, port);
        _stream = client.GetStream();
        Replies = new(new BufferedStream(_stream, 64 << 10));
    }

    public ValkeyReplies Replies { get; }

    /// <summary>Converts the words of a command.</summary>
    public static ReadOnlyMemory<byte>[] Words(string command) =>
        [.. command.Split(' ').Select(word => System.Text.Encoding.UTF8.GetBytes(word))];

    /// <summary>Adds a command to those that <see cref="Flush"/> sends.</summary>
    public void Add(params ReadOnlySpan<ReadOnlyMemory<byte>> words)
    {
        AddHeader('*', words.Length);
        foreach (ReadOnlyMemory<byte> word in words)
        {
            AddHeader('$', word.Length);
            _unsent.Write(word.Span);
            _unsent.Write("\r\n"u8);
        }
    }

    public void Flush()
    {
        _stream.Write(_unsent.WrittenSpan);
        _unsent.ResetWrittenCount();
    }

    public ValkeyReplies Call(string command)
    {
        Add(Words(command));
        Flush();
        return Replies;
    }

    public void Dispose() => _stream.Dispose();

    private void AddHeader(char kind, int count)
    {
        Utf8.TryWrite(_unsent.GetSpan(16), CultureInfo.InvariantCulture, $"{kind}{count}\r\n", out int length);
        _unsent.Advance(length);
    }
}
