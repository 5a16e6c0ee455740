using KvProcesses.Processes;
using Npgsql;
using Replication.Load.Delays;
using Replication.TestSupport;

namespace Replication.Services.Comparison;

/// <summary>Starts three servers of either system on loopback, of which two must flush each write.</summary>
/// <param name="isFar">Whether proxies delay the traffic between the servers.</param>
internal sealed class Servers(Run run, bool isFar)
{
    private readonly Dictionary<int, DelayProxy> _proxies = [];

    /// <returns>The address of the store's leader.</returns>
    public async Task<string> StartReplicationAsync(string tool, string[] logs)
    {
        NodeCluster cluster = run.Own(await NodeCluster.StartAsync(new NodeClusterOptions
        {
            Assembly = tool,
            StartProcess = Run.StartNode,
            Options = logs is [] ? [] : ["--stores", "kv", "--logs", string.Join(',', logs)],
            Advertise = node => new UriBuilder(node) { Port = PeerPort(node.Port) }.Uri,
        }));
        return cluster.Addresses[await cluster.LeaderAsync()].ToString();
    }

    /// <param name="programs">The folder of PostgreSQL's programs; null to search for it.</param>
    /// <returns>The connection string of the primary, and its version.</returns>
    public async Task<(string Address, Version Version)> StartPostgreSqlAsync(string? programs)
    {
        string log = Path.Combine(run.Own(new TemporaryDirectory("postgresql-log")).Path, "servers.log");
        PostgreSqlProcess primary = Create();
        await primary.CreateAsync(
            "synchronous_standby_names = 'ANY 1 (*)'",
            "shared_buffers = 1GB",
            "max_wal_size = 8GB",
            "min_wal_size = 1GB",
            "checkpoint_timeout = 30min",
            "random_page_cost = 1.1",
            "max_connections = 200",
            "autovacuum_naptime = 1s",
            "jit = off");
        await Task.WhenAll(Create().FollowAsync(PeerPort(primary.Port)), Create().FollowAsync(PeerPort(primary.Port)));
        await using NpgsqlConnection connection = new($"{primary.ConnectionString};Pooling=false");
        await connection.OpenAsync();
        await using NpgsqlCommand standbys =
            new("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'", connection);
        await Wait.UntilAsync("both standbys follow", async () => await standbys.ExecuteScalarAsync() is 2L);
        return (primary.ConnectionString, connection.PostgreSqlVersion);

        PostgreSqlProcess Create() => run.Own(new PostgreSqlProcess(log) { Programs = programs, Flushes = true });
    }

    private int PeerPort(int port)
    {
        lock (_proxies)
        {
            if (isFar && !_proxies.ContainsKey(port))
            {
                _proxies.Add(port, run.Own(new DelayProxy(port, Line.RoundTripMilliseconds)));
            }

            return isFar ? _proxies[port].Port : port;
        }
    }
}
