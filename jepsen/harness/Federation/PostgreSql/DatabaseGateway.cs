using System.Diagnostics;
using Harness.Workloads;
using KvProcesses.Processes;
using Replication;
using Replication.TestSupport;

namespace Harness.Federation.PostgreSql;

/// <summary>A <c>replication gateway</c> with default limits, which reads both servers through their proxies.</summary>
internal sealed class DatabaseGateway : IAsyncDisposable
{
    private readonly int _port = FreePorts.Take(1)[0];
    private readonly DatabasePair _pair;
    private readonly string _directory;
    private readonly ReplicationClient _client;
    private Process? _process;

    public DatabaseGateway(DatabasePair pair, string directory)
    {
        (_pair, _directory) = (pair, Directory.CreateDirectory(Path.Combine(directory, "gateway")).FullName);
        Uri address = new($"http://127.0.0.1:{_port}");
        _client = new(new() { Endpoints = { address }, CallTimeout = WorkloadClient.CallTimeout });
        Remote = _client.Gateway("kv");
    }

    public RemoteGateway Remote { get; }

    public async Task StartAsync()
    {
        await WriteSecretsAsync();
        string config = Path.Combine(_directory, "gateway.yaml");
        await File.WriteAllLinesAsync(config,
        [
            $"listen: 127.0.0.1:{_port}",
            "sources:",
            Source("primary", ""),
            .. DatabaseMount.Servers.Select(name => Source(name, ", primaryConnectionString: {file: primary.secret}")),
            "mounts:",
            .. DatabaseMount.All.Select(mount => $"  - {{prefix: {mount.Prefix}, sources: "
                + $"[{string.Join(", ", mount.Sources)}], required: {(mount.IsRequired ? "true" : "false")}}}"),
        ]);
        string[] logged = ["sh", "-c", "exec \"$@\" >> \"$0\" 2>&1", Path.Combine(_directory, "gateway.log")];
        _process = Process.Start(KvNodeProgram.Prepare(["gateway", "--config", config], logged, ToolProgram.Location));

        static string Source(string name, string more) => $"  {name}: {{type: postgresql, table: items, keyColumn: k, "
            + $"valueColumn: v, connectionString: {{file: {name}.secret}}{more}}}";
    }

    /// <summary>Writes the connection strings with the current password. The gateway gets no signal.</summary>
    public async Task WriteSecretsAsync()
    {
        await WriteAsync("primary", _pair.Servers, ";Target Session Attributes=primary");
        await Task.WhenAll(_pair.Servers.Select(server => WriteAsync(server.Name, [server], "")));

        Task WriteAsync(string source, DatabaseServer[] hosts, string more) => File.WriteAllTextAsync(
            Path.Combine(_directory, $"{source}.secret"),
            $"Host={string.Join(',', hosts.Select(host => $"127.0.0.1:{host.Readers.Port}"))};Database=postgres;"
                + $"Username={DatabasePair.User};Password={_pair.Password}{more}");
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        using Process? process = _process;
        process?.Kill();
        await (process?.WaitForExitAsync() ?? Task.CompletedTask);
    }
}
