using Npgsql;

namespace Replication.Federation.PostgreSql;

/// <summary>Decides where a get runs as a prepared statement, which saves the server most of its work. Thread-safe.
/// </summary>
/// <remarks>A pooler such as PgBouncer may run each query in another session, which lacks the statement. It also
/// makes up the process id that it announces, so a connection is direct if the server reports that same id.</remarks>
internal sealed class PreparedGets
{
    // A collision only costs one get that is not prepared.
    private readonly int[] _direct = new int[1024];

    /// <summary>Returns null for connections that are the application's.</summary>
    public static PreparedGets? For(string? connectionString) => string.IsNullOrEmpty(connectionString) ? null : new();

    // A cached plan locks every partition. Under row-level security, as behind a view, it can outlast a user's rights.
    public bool Suits(NpgsqlConnection connection, TableShape shape) =>
        shape is { Kind: 'r', HasChildren: false, EnablesRowSecurity: false }
        && connection.ProcessID is > 0 and int id && _direct[id % _direct.Length] == id;

    /// <summary>Notes the result of <c>pg_backend_pid()</c> on a connection.</summary>
    public void Observe(NpgsqlConnection connection, int backend)
    {
        if (backend > 0 && backend == connection.ProcessID)
        {
            _direct[backend % _direct.Length] = backend;
        }
    }
}
