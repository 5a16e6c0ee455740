using Npgsql;
using Replication.Errors;
using Replication.Federation.Databases;
using Replication.Kv;

namespace Replication.Federation.PostgreSql;

/// <summary>Reads a PostgreSQL table or view as keys and values. Thread-safe.</summary>
/// <remarks>A primary serves linearizable reads, and a standby a consistent prefix. A failure of the database is a
/// <see cref="ReplicationException"/>.</remarks>
public sealed class PostgreSqlSource : IFederatedSource, IAsyncDisposable
{
    private readonly SqlTable _table;
    private readonly PostgreSqlQueries _queries;
    private readonly ServerRole _role;
    private readonly NpgsqlDataSource _pool;

    /// <summary>Creates the source. It connects on the first read.</summary>
    /// <exception cref="ArgumentException">An option is missing or invalid.</exception>
    public PostgreSqlSource(PostgreSqlSourceOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _table = new(options, options.Schema);
        _queries = new(_table);
        _role = new(ScanSupport.Forward, options.Standby);
        try
        {
            _pool = NpgsqlDataSource.Create(options.ConnectionString);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            // Npgsql's message can quote the password.
            throw new ArgumentException("ConnectionString is not a valid Npgsql connection string. "
                + "Use the form 'Host=HOST;Database=NAME;Username=USER;Password=PASSWORD', not a URL.");
        }
    }

    /// <inheritdoc/>
    public SourceCapabilities Capabilities => _role.Capabilities;

    /// <inheritdoc/>
    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        PageBuilder page = PageBuilder.ForKey(key);
        bool isPrimary = await ReadAsync(page, isScan: false, cancellationToken).ConfigureAwait(false);
        return page.ToResult(_role.Served(consistency, isPrimary));
    }

    /// <inheritdoc/>
    public async ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default)
    {
        PageBuilder page = new(from, to, limit);
        bool isPrimary = await ReadAsync(page, isScan: true, cancellationToken).ConfigureAwait(false);
        return page.ToPage(_role.Served(consistency, isPrimary));
    }

    /// <summary>Closes the connections.</summary>
    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    private async Task<bool> ReadAsync(PageBuilder page, bool isScan, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        CancellationTokenSource abort = new();
        Task<bool> query = QueryAsync(page, isScan, abort.Token);
        try
        {
            return await query.WaitAsync(token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // Npgsql blocks the cancelling thread until the server responds. A hung server must hold up neither the
            // caller nor the thread pool. At most one thread per connection waits.
            _ = Task.Factory.StartNew(
                abort.Cancel, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            _ = query.ContinueWith(static abandoned => abandoned.Exception, TaskScheduler.Default);
            throw;
        }
        catch (NpgsqlException e)
        {
            // A gateway sends the message to its callers. Class 42 describes the mapping. Classes 22 and P0 can quote
            // data, which must not be logged either. The rest can name hosts and users.
            string failed = $"Reading {_table.Name} from PostgreSQL failed";
            throw e.SqlState switch
            {
                ['4', '2', ..] => new ReplicationException($"{failed}: {e.Message}", e),
                ['2', '2', ..] or ['P', '0', ..] => new($"{failed} with SQLSTATE {e.SqlState}. See the server's log."),
                null => new($"{failed}: the server is unreachable or did not respond.", e),
                _ => new($"{failed} with SQLSTATE {e.SqlState}. The reader's log has the details.", e),
            };
        }
    }

    /// <summary>Fills the page, and returns whether the server is a primary.</summary>
    private async Task<bool> QueryAsync(PageBuilder page, bool isScan, CancellationToken token)
    {
        NpgsqlConnection connection = await _pool.OpenConnectionAsync(token).ConfigureAwait(false);
        await using var closeConnection = connection.ConfigureAwait(false);
        if (isScan && _table.KeyType == SqlKeyType.Text
            && connection.PostgresParameters["server_encoding"] is not ("UTF8" or "SQL_ASCII") and var encoding)
        {
            throw new NotSupportedException(
                $"{_table.Name} is in a database with the encoding {encoding}. Scans of text keys need UTF8.");
        }

        // The role comes first: a server that is promoted between the two statements still counts as a standby.
        using NpgsqlBatch batch = new(connection)
        {
            BatchCommands = { new("SELECT pg_is_in_recovery()"), isScan ? _queries.Scan(page) : _queries.Get(page) },
        };
        NpgsqlDataReader rows = await batch.ExecuteReaderAsync(token).ConfigureAwait(false);
        await using var closeRows = rows.ConfigureAwait(false);
        bool isPrimary = await rows.ReadAsync(token).ConfigureAwait(false) && !rows.GetBoolean(0);
        await rows.NextResultAsync(token).ConfigureAwait(false);
        bool hasRoom = true;
        while (await rows.ReadAsync(token).ConfigureAwait(false))
        {
            hasRoom = hasRoom && page.TryAdd(rows.GetFieldValue<byte[]>(0), rows.GetFieldValue<byte[]>(1));
        }

        return isPrimary;
    }
}
