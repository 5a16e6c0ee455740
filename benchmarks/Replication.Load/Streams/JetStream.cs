using System.Diagnostics;
using System.Globalization;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;
using Replication.Load.Systems;
using Replication.TestSupport;

namespace Replication.Load.Streams;

/// <summary>A file stream with three replicas on three NATS servers, and a client of its leader.</summary>
internal sealed class JetStream() : EventStream("jetstream"), IServers
{
    private const string Subject = "events";
    private readonly List<Process> _servers = [];
    private NatsConnection? _connection;
    private NatsJSContext? _context;
    private int _leader;

    public string Version => _connection!.ServerInfo!.Version;

    public async Task StartAsync(string directory)
    {
        IReadOnlyList<int> ports = FreePorts.Take(6);
        string[] routes = [.. ports.Skip(3).Select(port => $"nats://127.0.0.1:{port}")];
        for (int i = 0; i < 3; i++)
        {
            _servers.Add(Process.Start("nats-server",
            [
                "--name", $"{i}", "--addr", "127.0.0.1", "--port", $"{ports[i]}", "--jetstream",
                "--store_dir", Path.Combine(directory, $"nats{i}"), "--log", Path.Combine(directory, $"nats{i}.log"),
                "--cluster_name", "benchmark", "--cluster", routes[i], "--routes", string.Join(',', routes),
            ]));
        }

        _leader = await CreateStreamAsync(ports[0]);
        _connection = Connect(ports[_leader], TimeSpan.FromMinutes(1));
        await _connection.ConnectAsync();
        _context = new NatsJSContext(_connection);
    }

    public ServerTimes Times() => new(ServerProcess.TimeOf(_servers), ServerProcess.TimeOf(_servers[_leader]));

    public override Task AppendAsync(int count) => PipelineAsync(
        count,
        record => _context!.PublishConcurrentAsync(Subject, record),
        async future =>
        {
            await using (future)
            {
                (await future.GetResponseAsync()).EnsureSuccess();
            }
        });

    // An ordered consumer sends no acknowledgements, like a subscription to a log.
    public override async Task ReplayAsync()
    {
        INatsJSConsumer consumer = await _context!.CreateOrderedConsumerAsync(Subject);
        await VerifyAsync(consumer.ConsumeAsync<byte[]>(opts: new() { MaxMsgs = InFlight }), message => message.Data);
    }

    public async ValueTask DisposeAsync()
    {
        await (_connection?.DisposeAsync() ?? default);
        _servers.ForEach(ServerProcess.Stop);
    }

    private static NatsConnection Connect(int port, TimeSpan timeout) => new(new NatsOpts
    {
        Url = $"nats://127.0.0.1:{port}",
        RequestTimeout = timeout,
        CommandTimeout = timeout,
    });

    /// <returns>The index of the server that leads the stream.</returns>
    private static async Task<int> CreateStreamAsync(int port)
    {
        StreamConfig config = new(Subject, [Subject]) { NumReplicas = 3, Storage = StreamConfigStorage.File };
        for (int attempt = 0; ; attempt++)
        {
            await Task.Delay(500);
            try
            {
                await using NatsConnection connection = Connect(port, TimeSpan.FromSeconds(2));
                INatsJSStream stream = await new NatsJSContext(connection).CreateStreamAsync(config);
                if (stream.Info.Cluster is { Leader: { } leader, Replicas.Count: 2 })
                {
                    return int.Parse(leader, CultureInfo.InvariantCulture);
                }
            }
            catch (NatsException) when (attempt < 30)
            {
                // The servers are still starting, or electing a leader.
            }
        }
    }
}
