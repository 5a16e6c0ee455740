using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.TestSupport;

namespace Replication.Load.Valkey;

/// <summary>A Valkey primary and two replicas, which all flush their append-only file for every write.</summary>
internal sealed class ValkeySystem : ILoadedSystem
{
    private readonly IReadOnlyList<int> _ports = FreePorts.Take(3);
    private readonly List<Process> _servers = [];
    private readonly List<ValkeyWriter> _writers = [];

    public string Name => "Valkey";

    public string Version { get; private set; } = "";

    public string Description => $"Valkey {Version}, appendfsync always, two replicas, WAITAOF 1 1";

    public IReadOnlyList<StoreCall> Operations => [StoreCall.Put];

    public async Task StartAsync(string directory)
    {
        foreach (int port in _ports)
        {
            string data = Directory.CreateDirectory(Path.Combine(directory, $"{port}")).FullName;
            string[] role = port == _ports[0] ? [] : ["--replicaof", "127.0.0.1", $"{_ports[0]}"];
            _servers.Add(Process.Start("valkey-server",
            [
                "--bind", "127.0.0.1", "--port", $"{port}", "--dir", data, "--logfile", "log", "--save", "",
                "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0",
                "--repl-diskless-sync-max-replicas", "2", .. role,
            ]));
        }

        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(1));
        while (!IsReady())
        {
            await Task.Delay(100, limit.Token);
        }
    }

    public ValkeyConnection Connect() => new(_ports[0]);

    /// <summary>Opens a writer, which lasts as long as the servers.</summary>
    public ValkeyWriter OpenWriter()
    {
        _writers.Add(new(_ports[0]));
        return _writers[^1];
    }

    public Task<IClients> ConnectAsync(Workload load) => Task.FromResult<IClients>(
        new Clients([.. Enumerable.Range(0, load.Clients.Connections).Select(_ => OpenWriter())]));

    public ServerTimes Times() => new(ServerProcess.TimeOf(_servers), ServerProcess.TimeOf(_servers[0]));

    public async ValueTask DisposeAsync()
    {
        _servers.ForEach(ServerProcess.Stop);
        foreach (ValkeyWriter writer in _writers)
        {
            await writer.DisposeAsync();
        }
    }

    // Both replicas must flush a write, so that neither is still copying the primary during a pass.
    private bool IsReady()
    {
        try
        {
            using ValkeyConnection primary = Connect();
            string info = Encoding.UTF8.GetString(primary.Call("INFO server").ReadText());
            Version = Regex.Match(info, @"valkey_version:(\S+)").Groups[1].Value;
            primary.Call("SET ready 1").ReadText();
            ValkeyReplies flushed = primary.Call("WAITAOF 1 2 500");
            return (flushed.ReadNumber(), flushed.ReadNumber(), flushed.ReadNumber()) is (_, 1, 2);
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private sealed class Clients(ValkeyWriter[] writers) : IClients
    {
        private static readonly byte[] Set = [.. "SET"u8];

        public async Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
        {
            await writers[client % writers.Length].WriteAsync(Set, key, value);
            return true;
        }

        public Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key) =>
            throw new NotSupportedException("Valkey has no linearizable read to compare.");

        public void Dispose()
        {
            // The system closes the writers.
        }
    }
}
