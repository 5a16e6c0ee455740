using KvProcesses.Processes;
using Npgsql;

namespace Replication.SystemTests.Databases;

/// <summary>The PostgreSQL on the PATH, or else Debian's, with English as the default collation.</summary>
public sealed class PostgreSqlServer : DatabaseServer, IAsyncLifetime
{
    public string ConnectionString =>
        $"Host=127.0.0.1;Port={Port};Username=postgres;GSS Encryption Mode=Disable;Timeout=60;Command Timeout=300";

    protected override string[] Command =>
        [.. Program("postgres"), "-D", Home, "-h", "127.0.0.1", "-p", $"{Port}", "-k", "", "-F"];

    // SIGQUIT stops it at once, and unlike SIGKILL frees its shared memory.
    protected override int StopSignal => 3;

    public async ValueTask InitializeAsync() => await CreateAsync(
        "initdb", "--auth=trust", "--encoding=UTF8", "--locale=C", "--locale-provider=icu", "--icu-locale=en-US");

    public Task FollowAsync(int primaryPort) => CreateAsync(
        "pg_basebackup", "--host=127.0.0.1", $"--port={primaryPort}", "--checkpoint=fast", "--write-recovery-conf");

    /// <summary>Returns a connection string with default timeouts, for a host on each port.</summary>
    public static string At(string user, params int[] ports) =>
        $"Host={string.Join(',', ports.Select(port => $"127.0.0.1:{port}"))};Database=postgres;Username={user};"
        + "GSS Encryption Mode=Disable;";

    /// <summary>Starts a server whose table t has the key "a" with the value "old", for the user "reader".</summary>
    public async Task StartWithTableAsync()
    {
        await InitializeAsync();
        await ExecuteAsync("""
            CREATE TABLE t (k text COLLATE "C" PRIMARY KEY, v text); INSERT INTO t VALUES ('a', 'old');
            CREATE ROLE reader LOGIN; GRANT SELECT ON t TO reader
            """);
    }

    public async Task RequirePasswordAsync(string user, string password)
    {
        string rules = Path.Combine(Home, "pg_hba.conf");
        await File.WriteAllTextAsync(
            rules, $"host all {user} 127.0.0.1/32 scram-sha-256\n{await File.ReadAllTextAsync(rules)}");
        await ExecuteAsync($"ALTER ROLE {user} PASSWORD '{password}'; SELECT pg_reload_conf()");
    }

    /// <summary>Shuts the server down in order, so that its standbys receive everything.</summary>
    public Task StopAsync() => StopAsync(signal: 2);

    public async Task<object?> ExecuteAsync(
        string sql, string key = "", object? value = null, string database = "postgres")
    {
        await using NpgsqlConnection connection = new($"{ConnectionString};Database={database}");
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        command.Parameters.AddWithValue("k", key);
        command.Parameters.AddWithValue("v", value ?? DBNull.Value);
        return await command.ExecuteScalarAsync();
    }

    protected override async Task<bool> IsReadyAsync()
    {
        try
        {
            return await ExecuteAsync("SELECT true") is true;
        }
        catch (NpgsqlException)
        {
            return false;
        }
    }

    private static string[] Program(string name) => PostgreSqlProcess.CommandOf(name);

    private async Task CreateAsync(string program, params string[] arguments)
    {
        if (Environment.IsPrivilegedProcess)
        {
            (await Tool.RunAsync("chown", ["postgres", Home])).AssertSuccess();
        }

        (await Tool.RunAsync("env", [.. Program(program), "-D", Home, "-U", "postgres", "--no-sync", .. arguments]))
            .AssertSuccess();
        await StartAsync();
    }
}
