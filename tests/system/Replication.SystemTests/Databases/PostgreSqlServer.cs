using Npgsql;

namespace Replication.SystemTests.Databases;

/// <summary>Debian's PostgreSQL, with English as the default collation.</summary>
public sealed class PostgreSqlServer : DatabaseServer, IAsyncLifetime
{
    public string ConnectionString =>
        $"Host=127.0.0.1;Port={Port};Username=postgres;GSS Encryption Mode=Disable;Timeout=60;Command Timeout=300";

    protected override string[] Command =>
        [.. Program("postgres"), "-D", Home, "-h", "127.0.0.1", "-p", $"{Port}", "-k", "", "-F"];

    // SIGQUIT stops it at once, and unlike SIGKILL frees its shared memory.
    protected override int StopSignal => 3;

    public Task InitializeAsync() => CreateAsync(
        "initdb", "--auth=trust", "--encoding=UTF8", "--locale=C", "--locale-provider=icu", "--icu-locale=en-US");

    public Task FollowAsync(PostgreSqlServer primary) => CreateAsync(
        "pg_basebackup", "--host=127.0.0.1", $"--port={primary.Port}", "--checkpoint=fast", "--write-recovery-conf");

    public async Task<object?> ExecuteAsync(string sql, string key = "", object? value = null)
    {
        await using NpgsqlConnection connection = new(ConnectionString);
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        command.Parameters.AddWithValue("k", key);
        command.Parameters.AddWithValue("v", value ?? DBNull.Value);
        return await command.ExecuteScalarAsync();
    }

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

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

    // PostgreSQL does not run as root.
    private static string[] Program(string name)
    {
        string path = Path.Combine(Directory.GetDirectories("/usr/lib/postgresql").Max()!, "bin", name);
        return Environment.IsPrivilegedProcess
            ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--reset-env", path]
            : [path];
    }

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
