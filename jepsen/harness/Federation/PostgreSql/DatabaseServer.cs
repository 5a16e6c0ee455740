using KvProcesses.Processes;
using Npgsql;

namespace Harness.Federation.PostgreSql;

/// <summary>A PostgreSQL server, with one proxy for the gateway and one for its standby.</summary>
internal sealed class DatabaseServer : IAsyncDisposable
{
    public DatabaseServer(string name, string directory)
    {
        Name = name;
        Process = new(Path.Combine(directory, $"postgresql-{name}.log"));
        (Readers, Replication) = (new(Process.Port), new(Process.Port));
    }

    public string Name { get; }

    public PostgreSqlProcess Process { get; }

    public DatabaseRoute Readers { get; }

    public DatabaseRoute Replication { get; }

    /// <summary>Runs statements as the superuser, past the proxies, and returns the first value.</summary>
    public async Task<object?> ExecuteAsync(string sql)
    {
        await using NpgsqlConnection connection = new(Process.ConnectionString);
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    public async Task StopAsync()
    {
        await Process.StopAsync();
        await using NpgsqlConnection connection = new(Process.ConnectionString);
        NpgsqlConnection.ClearPool(connection);
    }

    public async ValueTask DisposeAsync()
    {
        await Readers.DisposeAsync();
        await Replication.DisposeAsync();
        await Process.DisposeAsync();
    }
}
