using Npgsql;

namespace Replication.Federation.PostgreSql;

/// <summary>Translates Npgsql's errors to messages that a gateway may send to its callers.</summary>
internal static class PostgreSqlErrors
{
    // Class 42 describes the mapping. Classes 22 and P0 can quote data, which must not be logged either. The rest can
    // name hosts and users, so only the inner exception has their text.
    public static ReplicationException Translate(NpgsqlException e, string failed) => StateOf(e) switch
    {
        ['4', '2', ..] => new($"{failed}: {e.Message}", e),
        ['2', '2', ..] or ['P', '0', ..] => new($"{failed} with SQLSTATE {e.SqlState}. See the server's log."),
        ['2', '8', ..] and var state => new(
            $"{failed}: the server refused the login (SQLSTATE {state}). Check the user, password and pg_hba.conf.", e),
        PostgresErrorCodes.CardinalityViolation => new(
            $"{failed}: the database returned a key twice. KeyColumn must be unique.", e),
        PostgresErrorCodes.TooManyConnections => new(
            $"{failed}: the server has no free connection. Lower 'Maximum Pool Size', or raise its limit.", e),
        PostgresErrorCodes.AdminShutdown or PostgresErrorCodes.CrashShutdown or PostgresErrorCodes.CannotConnectNow =>
            new($"{failed}: the server ended the session, or is starting or stopping.", e),
        null => new($"{failed}: the server is unreachable or did not respond.", e),
        var state => new($"{failed} with SQLSTATE {state}. The reader's log has the details.", e),
    };

    // With several hosts, one that is down must not hide what another has said.
    private static string? StateOf(NpgsqlException e) => e.SqlState
        ?? (e.InnerException as AggregateException)?.InnerExceptions.OfType<PostgresException>().FirstOrDefault()
            ?.SqlState;
}
