using System.Diagnostics;
using System.Globalization;
using KvProcesses.Processes;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Load.Redis;

/// <summary>A Redis master and two replicas, each of which flushes before it answers; a put waits for one of
/// them.</summary>
/// <remarks>No consensus: nobody takes the master's place, and it can't tell whether it still is one.</remarks>
internal sealed class RedisSystem(LoadOptions options) : ILoadedSystem
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly List<Process> _nodes = [];
    private IReadOnlyList<int> _ports = [];
    private string _version = "";

    public string Name => "redis";

    public string Description =>
        $"Redis {_version}, appendfsync always, WAIT for one replica behind each put, or behind all that leave "
            + "together on a connection; a connection per client; reads of a master that asks nobody";

    public IReadOnlyList<StoreCall> Operations => [StoreCall.Put, StoreCall.Get, StoreCall.LocalGet];

    public async Task StartAsync(string directory)
    {
        using (Process program = ServerProcess.Start([], ["redis-server", "--version"], start =>
            start.RedirectStandardOutput = true))
        {
            // Redis server v=7.0.15 sha=...
            _version = (await program.StandardOutput.ReadToEndAsync()).Split("v=")[^1].Split(' ')[0];
        }

        _ports = FreePorts.Take(3);
        foreach (int port in _ports)
        {
            StartNode(Path.Combine(directory, $"{port}"), port);
        }

        using CancellationTokenSource limit = new(Patience);
        while (!await TryPutAsync())
        {
            await Task.Delay(50, limit.Token);
        }
    }

    public Task<IClients> ConnectAsync(Workload load) =>
        Task.FromResult<IClients>(new RedisClients(load.IsAtFollower ? _ports[1] : _ports[0], load.Clients));

    public ServerTimes Times() => new(
        _nodes.Aggregate(TimeSpan.Zero, (sum, n) => sum + ServerProcess.TimeOf(n)), ServerProcess.TimeOf(_nodes[0]));

    public ValueTask DisposeAsync()
    {
        foreach (Process node in _nodes)
        {
            node.Kill();
            node.WaitForExit();
            node.Dispose();
        }

        return ValueTask.CompletedTask;
    }

    private void StartNode(string directory, int port)
    {
        Directory.CreateDirectory(directory);
        string number = port.ToString(CultureInfo.InvariantCulture);
        _nodes.Add(ServerProcess.Start(SlowFlush.Wrapper(options.FlushTimeMicroseconds),
        [
            "redis-server", "--port", number, "--bind", "127.0.0.1", "--dir", directory, "--logfile", "redis.log",
            "--save", "", "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0",
            .. port == _ports[0] ? (string[])[] : ["--replicaof", $"127.0.0.1 {_ports[0]}"],
        ]));
    }

    private async Task<bool> TryPutAsync()
    {
        try
        {
            using RedisConnection connection = new(_ports[0], sendsAtOnce: true);
            return await connection.PutAsync("probe"u8, "value"u8);
        }
        catch (Exception e) when (e is System.Net.Sockets.SocketException or IOException)
        {
            return false;
        }
    }
}
