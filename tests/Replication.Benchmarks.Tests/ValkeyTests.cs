using System.Net;
using System.Net.Sockets;
using System.Text;
using Replication.Load.Valkey;

namespace Replication.Benchmarks.Tests;

public class ValkeyTests
{
    private const string Executed = "+OK\r\n+QUEUED\r\n*1\r\n$3\r\n1-0\r\n:1\r\n";

    [Theory]
    [InlineData(Executed + "*2\r\n:1\r\n:1\r\n", true)]
    [InlineData(Executed + "*2\r\n:1\r\n:0\r\n", false)]
    [InlineData(Executed + "*2\r\n:0\r\n:2\r\n", false)]
    [InlineData(Executed, false)]
    [InlineData("+OK\r\n+QUEUED\r\n*1\r\n-WRONGTYPE\r\n*2\r\n:1\r\n:1\r\n", false)]
    [InlineData("+OK\r\n+QUEUED\r\n*-1\r\n:1\r\n*2\r\n:1\r\n:1\r\n", false)]
    public async Task A_write_counts_only_when_the_primary_and_a_replica_have_flushed_it(string replies, bool counts)
    {
        const string Expected = "*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n*1\r\n$4\r\nEXEC\r\n"
            + "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$5\r\n30000\r\n"
            + "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$5\r\n30000\r\n";
        CancellationToken token = TestContext.Current.CancellationToken;
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        await using ValkeyWriter writer = new(((IPEndPoint)listener.LocalEndpoint).Port);
        Task write = writer.WriteAsync(ValkeyConnection.Words("INCR k"));
        byte[] request = new byte[Expected.Length];
        using (TcpClient server = await listener.AcceptTcpClientAsync(token))
        {
            await server.GetStream().ReadExactlyAsync(request, token);
            Assert.False(write.IsCompleted);
            await server.GetStream().WriteAsync(Encoding.ASCII.GetBytes(replies), token);
        }

        Assert.Equal(Expected, Encoding.ASCII.GetString(request));
        Assert.Equal(counts, await Record.ExceptionAsync(() => write) is null);
    }

    [Fact]
    public void Bulk_strings_keep_any_bytes()
    {
        Random random = new(1);
        byte[][] texts = [.. Enumerable.Range(0, 200).Select(_ => random.GetItems("\r\n-$*1\0"u8, random.Next(3000)))];
        using MemoryStream stream = new();
        foreach (byte[] text in texts)
        {
            stream.Write([.. Encoding.ASCII.GetBytes($"${text.Length}\r\n"), .. text, 13, 10]);
        }

        stream.Position = 0;
        ValkeyReplies replies = new(stream);

        Assert.All(texts, text => Assert.Equal(text, replies.ReadText().ToArray()));
    }
}
