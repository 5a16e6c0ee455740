using System.Net;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Buffering;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Etcd;

namespace Replication.Grpc.Tests.Calls;

/// <summary>Kestrel loses the response after one that ends while its window update is being processed. A test cannot
/// pause Kestrel inside that frame, so these pause it at the next frame of the same read.</summary>
public sealed class LargeResponseTests
{
    private const string Unary = "/replication.v1.KeyValue/Get";
    private const string Streaming = "/replication.v1.KeyValue/PipelineMany";
    private const int Window = RawHttp2Client.Window;

    private ConnectionContext? _connection;

    // With 64 KiB, so little exceeds the window that a flush does not wait for it.
    [Theory]
    [InlineData(Unary, 64 << 10)]
    [InlineData(Unary, 400_000)]
    [InlineData(Streaming, 64 << 10)]
    [InlineData(Streaming, 400_000)]
    public async Task A_response_ends_only_after_its_window_update_is_processed(string path, int valueBytes)
    {
        using PingGate gate = new();
        Values values = new(valueBytes);
        await using GrpcListener server = await StartAsync(values, gate);
        using RawHttp2Client client = new();
        await client.ConnectAsync(server.Address.Port);
        int rest = values.ResponseBytes(path) - Window;

        // The second call can reuse the state of the first.
        for (int call = 0; call < 2; call++)
        {
            gate.Open.Reset();
            await client.CallAsync(path);
            Assert.Equal(Window, await client.ReadAsync(Window));
            await Task.Delay(20);
            await client.GrantAndPingAsync(rest);
            Assert.Equal(rest, await client.ReadAsync(rest));

            Task<int> end = client.ReadAsync();
            bool endedEarly = await EndsWithinAsync(end, 100);
            gate.Open.Set();

            Assert.False(endedEarly, "The response ended while Kestrel was processing the client's frames.");
            Assert.Equal(0, await end);
        }
    }

    [Theory]
    [InlineData(64 << 10, false)]
    [InlineData(64 << 10, true)]
    [InlineData(400_000, false)]
    [InlineData(400_000, true)]
    public async Task A_call_that_waits_for_the_window_ends_when_its_client_leaves(int valueBytes, bool disconnects)
    {
        using PingGate gate = new();
        await using GrpcListener server = await StartAsync(new(valueBytes), gate);
        using RawHttp2Client client = new();
        await client.ConnectAsync(server.Address.Port);
        await client.CallAsync(Unary);
        await client.ReadAsync(Window);
        GatheredOutput output = _connection!.Features.GetRequiredFeature<GatheredOutput>();
        Assert.Equal(1, output.Calls);

        if (disconnects)
        {
            client.Dispose();
        }
        else
        {
            await client.CancelAsync();
        }

        await Wait.UntilAsync(() => output.Calls == 0);
        Assert.True(disconnects || !output.Ended.IsCancellationRequested);
    }

    [Fact]
    public async Task A_large_JSON_response_over_HTTP2_is_complete_and_states_no_length()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync();
        string value = new('v', 200_000);
        await cluster.PutAsync("k", value);
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri(cluster.Address(), "/v3/kv/range"))
        {
            Content = new StringContent("""{"key":"aw=="}"""),
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };

        using HttpResponseMessage response = await cluster.Http.SendAsync(request);

        Assert.False(response.Content.Headers.NonValidated.Contains("Content-Length"));
        JsonNode body = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        Assert.Equal(EtcdCluster.Bytes(value).ToBase64(), (string?)body["kvs"]![0]!["value"]);
    }

    private async Task<GrpcListener> StartAsync(Values values, PingGate gate)
    {
        GrpcListener server = new(new(IPAddress.Loopback, 0), new ServiceTable().Add(values), tls: null, gate,
            TimeSpan.Zero, (connection, next, _) => next(_connection = connection));
        await server.StartAsync(CancellationToken.None);
        return server;
    }

    private sealed class Values(int bytes) : KeyValue.KeyValueBase
    {
        private const int Parts = 4, PrefixBytes = 5;

        private GetResponse Whole => new() { Value = ByteString.CopyFrom(new byte[bytes]) };

        private PipelinedAnswers Part => new()
        {
            Answers = { new PipelinedAnswer { Get = new() { Value = ByteString.CopyFrom(new byte[bytes / Parts]) } } },
        };

        public int ResponseBytes(string path) =>
            path == Unary ? PrefixBytes + Whole.CalculateSize() : Parts * (PrefixBytes + Part.CalculateSize());

        public override Task<GetResponse> Get(GetRequest request, ServerCallContext context) => Task.FromResult(Whole);

        public override async Task PipelineMany(
            IAsyncStreamReader<PipelinedCalls> requestStream, IServerStreamWriter<PipelinedAnswers> responseStream,
            ServerCallContext context)
        {
            for (int i = 0; i < Parts; i++)
            {
                await responseStream.WriteAsync(Part);
            }
        }
    }

    /// <summary>Blocks Kestrel's frame loop where it logs a client's PING.</summary>
    private sealed class PingGate : ILoggerFactory, ILogger
    {
        public ManualResetEventSlim Open { get; } = new(initialState: true);

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (eventId.Name == "Http2FrameReceived" && formatter(state, exception) is var text
                && text.Contains(" PING ", StringComparison.Ordinal)
                && !text.Contains(" ACK", StringComparison.Ordinal))
            {
                Open.Wait(Wait.Patience);
            }
        }

        public bool IsEnabled(LogLevel logLevel) => true;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider)
        {
        }

        public void Dispose() => Open.Dispose();
    }
}
