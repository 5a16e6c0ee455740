using System.Globalization;
using KvProcesses.Processes;
using Npgsql;

namespace Replication.SystemTests.Etcd;

/// <summary>Patroni and the PostgreSQL server that it manages.</summary>
internal sealed class PatroniMember(string name) : IAsyncDisposable
{
    public const int TtlSeconds = 30;

    private readonly TemporaryDirectory _directory = new("replication-patroni");
    private readonly IReadOnlyList<int> _ports = FreePorts.Take(2);

    public BackgroundProgram Patroni { get; private set; } = null!;

    public async Task StartAsync(EtcdCluster cluster)
    {
        string home = _directory.Path;
        await File.WriteAllTextAsync($"{home}/patroni.yaml", $$"""
            scope: test
            name: {{name}}
            etcd3: { hosts: "{{string.Join(',', cluster.Ports.Select(port => $"127.0.0.1:{port}"))}}" }
            restapi: { listen: "127.0.0.1:{{_ports[0]}}", connect_address: "127.0.0.1:{{_ports[0]}}" }
            watchdog: { mode: "off" }
            bootstrap:
              dcs: { ttl: {{TtlSeconds}}, loop_wait: 2, retry_timeout: 10 }
              initdb: [no-sync, { auth: trust }]
            postgresql:
              listen: "127.0.0.1:{{_ports[1]}}"
              connect_address: "127.0.0.1:{{_ports[1]}}"
              bin_dir: {{Directory.GetDirectories("/usr/lib/postgresql").Max()}}/bin
              data_dir: {{home}}/data
              pgpass: {{home}}/pgpass
              basebackup: [no-sync, { checkpoint: fast }]
              parameters: { unix_socket_directories: {{home}}, fsync: "off" }
              authentication: { superuser: { username: postgres }, replication: { username: replicator } }
            """);

        // PostgreSQL does not run as root.
        string[] asUser = [];
        if (Environment.IsPrivilegedProcess)
        {
            (await Tool.RunAsync("chown", ["-R", "postgres", home])).AssertSuccess();
            asUser = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--reset-env"];
        }

        Patroni = new("env", [.. asUser, "patroni", $"{home}/patroni.yaml"]);
    }

    public async Task<string> QueryAsync(string sql)
    {
        await using NpgsqlConnection connection =
            new($"Host=127.0.0.1;Port={_ports[1]};Username=postgres;GSS Encryption Mode=Disable;Pooling=false");
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        return $"{await command.ExecuteScalarAsync()}";
    }

    /// <summary>Ends both programs without releasing the leader key.</summary>
    public async Task KillAsync()
    {
        Patroni?.Kill();
        string pidFile = Path.Combine(_directory.Path, "data/postmaster.pid");
        if (File.Exists(pidFile) && int.Parse(File.ReadLines(pidFile).First(), CultureInfo.InvariantCulture)
            is > 0 and int postmaster)
        {
            // SIGQUIT stops it at once, and unlike SIGKILL frees its shared memory.
            PosixSignals.Send(postmaster, 3);
            await Wait.PassesAsync(() => Task.Run(() => Assert.False(File.Exists(pidFile))));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        Patroni?.Dispose();
        _directory.Dispose();
    }
}
