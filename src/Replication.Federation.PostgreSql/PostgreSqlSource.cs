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
    private readonly SharedPool _pool;
    private readonly Lazy<(NpgsqlDataSource Connections, ReadSlots Slots)> _share;

    // SQL cannot limit bytes, so the number of rows follows the size of recent values.
    private volatile int _maxRows = PageBuilder.MaxItems;
    private bool _isDisposed;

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
            _pool = SharedPool.Join(options.ConnectionString);
            _share = new(_pool.TakeShare);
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
    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        ScanAsync(new(from, to, Math.Min(limit, _maxRows)), consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        ScanAsync(
            PageBuilder.ForRange(query, query is { KeysOnly: true } ? int.MaxValue : _maxRows), consistency,
            cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken = default)
    {
        string? problem = await RunAsync(isScan: true, FindProblemAsync, cancellationToken).ConfigureAwait(false);
        return problem is null ? [] : [problem];

        async Task<string?> FindProblemAsync(NpgsqlConnection connection, CancellationTokenSource abort) =>
            await new MappingCheck(connection, _table, _queries).FindProblemAsync(abort.Token).ConfigureAwait(false)
                ?? EncodingProblem(connection);
    }

    /// <summary>Closes the connections, unless another source shares them.</summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, true) ? default : _pool.LeaveAsync();

    // Npgsql blocks the cancelling thread until the server responds. A hung server must hold up neither the caller
    // nor the thread pool. Only a query that has a slot starts such a thread.
    private static void CancelInBackground(CancellationTokenSource abort) => _ = Task.Factory.StartNew(
        abort.Cancel, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Skips the rows that did not fit, and cancels the query once they exceed two pages.</summary>
    private static async Task DiscardAsync(NpgsqlDataReader rows, CancellationTokenSource abort)
    {
        try
        {
            long bytes = 0;
            while (bytes <= 2 * PageBuilder.MaxBytes)
            {
                if (!await rows.ReadAsync(abort.Token).ConfigureAwait(false))
                {
                    return;
                }

                bytes += rows.GetBytes(1, 0, null, 0, 0);
            }

            // The call starts first, so that the cancellation blocks the background thread and not this one.
            Task rest = rows.NextResultAsync(abort.Token);
            CancelInBackground(abort);
            await rest.ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The page is complete.
        }
    }

    private async ValueTask<KeyValuePage> ScanAsync(
        PageBuilder page, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        bool isPrimary = await ReadAsync(page, isScan: true, cancellationToken).ConfigureAwait(false);
        return page.ToPage(_role.Served(consistency, isPrimary));
    }

    private Task<bool> ReadAsync(PageBuilder page, bool isScan, CancellationToken token) =>
        RunAsync(isScan, (connection, abort) => QueryAsync(connection, page, isScan, abort), token);

    private async Task<T> RunAsync<T>(
        bool isScan, Func<NpgsqlConnection, CancellationTokenSource, Task<T>> work, CancellationToken token)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        (NpgsqlDataSource connections, ReadSlots slots) = _share.Value;
        await slots.EnterAsync(isScan, token).ConfigureAwait(false);
        CancellationTokenSource abort = new();
        Task<T> query = UseSlotAsync();
        try
        {
            return await query.WaitAsync(token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            CancelInBackground(abort);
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
                PostgresErrorCodes.TooManyConnections => new(
                    $"{failed}: the server has no free connection. Lower 'Maximum Pool Size', or raise its limit.", e),
                null => new($"{failed}: the server is unreachable or did not respond.", e),
                _ => new($"{failed} with SQLSTATE {e.SqlState}. The reader's log has the details.", e),
            };
        }

        async Task<T> UseSlotAsync()
        {
            try
            {
                NpgsqlConnection connection = await connections.OpenConnectionAsync(abort.Token).ConfigureAwait(false);
                await using var closeConnection = connection.ConfigureAwait(false);
                return await work(connection, abort).ConfigureAwait(false);
            }
            finally
            {
                slots.Exit(isScan);
            }
        }
    }

    private string? EncodingProblem(NpgsqlConnection connection) => _table.KeyType == SqlKeyType.Text
        && connection.PostgresParameters["server_encoding"] is not ("UTF8" or "SQL_ASCII") and var encoding
            ? $"{_table.Name} is in a database with the encoding {encoding}. Scans of text keys need UTF8."
            : null;

    /// <summary>Fills the page, and returns whether the server is a primary.</summary>
    private async Task<bool> QueryAsync(
        NpgsqlConnection connection, PageBuilder page, bool isScan, CancellationTokenSource abort)
    {
        CancellationToken token = abort.Token;
        if (isScan && EncodingProblem(connection) is { } problem)
        {
            throw new NotSupportedException(problem);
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
        while (hasRoom && await rows.ReadAsync(token).ConfigureAwait(false))
        {
            hasRoom = page.TryAdd(rows.GetFieldValue<byte[]>(0), rows.GetFieldValue<byte[]>(1));
        }

        if (isScan && !page.KeysOnly && page.Count > 0)
        {
            _maxRows = page.EstimateCapacity();
        }

        await DiscardAsync(rows, abort).ConfigureAwait(false);
        return isPrimary;
    }
}
