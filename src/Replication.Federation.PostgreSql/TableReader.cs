using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>What the server was when it served a read.</summary>
/// <param name="IsPrimary">Whether it has every acknowledged write.</param>
/// <param name="HidesRows">Whether row-level security may have hidden rows.</param>
/// <param name="Staleness">The proven bound of a standby, if there is one.</param>
internal readonly record struct ServerState(bool IsPrimary, bool HidesRows, TimeSpan? Staleness = null);

/// <summary>Fills pages from one table, on a given connection. Thread-safe.</summary>
internal sealed class TableReader(SqlTable table, StandbyGauge? gauge, PreparedGets? prepared)
{
    // Reads notice changed column types, and row-level security on the table itself, at once. This finds the rest.
    private const int ReloadMilliseconds = 5_000;

    // Statistics cannot tell the planner that a run is long, so it might sort all of it, or compile the query.
    private const string UseIndexOrder =
        "SELECT set_config('enable_sort', 'off', true), set_config('jit', 'off', true)";

    private readonly PageEndGuess _guess = new();
    private volatile PostgreSqlQueries? _queries;
    private long _reloadAt;

    public static string? EncodingProblem(NpgsqlConnection connection, SqlTable table) =>
        table.KeyType == SqlKeyType.Text
        && connection.PostgresParameters["server_encoding"] is not ("UTF8" or "SQL_ASCII") and var encoding
            ? $"{table.Name} is in a database with the encoding {encoding}. Scans of text keys need UTF8."
            : null;

    public async Task<PostgreSqlQueries> LoadAsync(NpgsqlConnection connection, CancellationToken token)
    {
        TableShape shape = await TableShape.LoadAsync(connection, table, token).ConfigureAwait(false);
        Volatile.Write(ref _reloadAt, Environment.TickCount64 + ReloadMilliseconds);
        return _queries = new(table, shape);
    }

    /// <summary>Fills the page with its first key's row, or with a range. Without a page, it reads only the state.
    /// </summary>
    public async Task<ServerState> ReadAsync(
        NpgsqlConnection connection, PageBuilder? page, bool isScan, CancellationTokenSource abort)
    {
        if (isScan && EncodingProblem(connection, table) is { } problem)
        {
            throw new NotSupportedException(problem);
        }

        PostgreSqlQueries? queries = Environment.TickCount64 < Volatile.Read(ref _reloadAt) ? _queries : null;
        for (int attempt = 0; attempt < 3; attempt++, queries = null)
        {
            bool isCached = queries is not null;
            queries ??= await LoadAsync(connection, abort.Token).ConfigureAwait(false);
            try
            {
                Read read = new(connection, queries, page, abort);
                if (await (page is null ? BatchAsync(read, null) : isScan ? ScanAsync(read) : GetAsync(read))
                    .ConfigureAwait(false) is { } state)
                {
                    return state;
                }
            }
            catch (PostgresException e) when (isCached && e.SqlState is ['4', '2', ..])
            {
                // The query may have been written for a column's former type.
                _queries = null;
            }
        }

        throw new ReplicationException($"The definition of {table.Name} keeps changing. Retry the read.");
    }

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
            ConnectionPool.CancelInBackground(abort);
            await rest.ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The page is complete.
        }
    }

    private static async Task<bool> CanEncodeAsync(Read read, NpgsqlParameter key)
    {
        using NpgsqlCommand command = new("SELECT $1", read.Connection) { Parameters = { key.Clone() } };
        try
        {
            await command.ExecuteNonQueryAsync(read.Abort.Token).ConfigureAwait(false);
            return true;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.UntranslatableCharacter)
        {
            return false;
        }
    }

    /// <summary>Reads the columns of <see cref="PostgreSqlQueries.Status"/>; null if the shape is outdated.</summary>
    private static ServerState? StateOf(NpgsqlDataReader row, TableShape shape) =>
        row.GetBoolean(1) == shape.HasRowSecurity ? new(!row.GetBoolean(0), shape.HidingTable is not null) : null;

    private static void AddValue(NpgsqlDataReader row, PageBuilder page)
    {
        if (!row.IsDBNull(2))
        {
            page.TryAdd(page.From, row.GetFieldValue<byte[]>(2));
        }
    }

    private async Task<ServerState?> GetAsync(Read read)
    {
        (PageBuilder page, TableShape shape, CancellationToken token) =
            (read.Page!, read.Queries.Shape, read.Abort.Token);
        (string sql, NpgsqlParameter key) = read.Queries.Get(page.From);
        bool isPrepared = false;
        try
        {
            // One statement reads the role after its snapshot was taken. That is too late only on a server that may
            // be promoted in between. The session's own report is not enough, because a pooler can cache it.
            if (gauge is not null || key.Value is DBNull
                || read.Connection.PostgresParameters.GetValueOrDefault("in_hot_standby") != "off")
            {
                return await BatchAsync(read, new(sql) { Parameters = { key } }).ConfigureAwait(false);
            }

            using NpgsqlCommand command = new(sql, read.Connection) { Parameters = { key } };
            isPrepared = prepared?.Suits(read.Connection, shape) == true;
            if (isPrepared)
            {
                // Only the first call on a connection reaches the server.
                await command.PrepareAsync(token).ConfigureAwait(false);
            }

            NpgsqlDataReader row = await command.ExecuteReaderAsync(token).ConfigureAwait(false);
            await using var closeRow = row.ConfigureAwait(false);
            await row.ReadAsync(token).ConfigureAwait(false);
            if (shape.HasPlainValue && row.GetDataTypeOID(2) != shape.Types.ValueOid)
            {
                return null;
            }

            page.Clear();
            AddValue(row, page);
            prepared?.Observe(read.Connection, row.GetInt32(3));
            return StateOf(row, shape);
        }
        catch (PostgresException e) when (isPrepared && e.SqlState == PostgresErrorCodes.FeatureNotSupported)
        {
            // The value's type has changed. Npgsql prepares the statement anew.
            return null;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.UntranslatableCharacter)
        {
            // A key that the server's encoding cannot hold is absent. A value that UTF-8 cannot hold is an error.
            if (await CanEncodeAsync(read, key).ConfigureAwait(false))
            {
                throw;
            }

            return await BatchAsync(read, null).ConfigureAwait(false);
        }
    }

    private async Task<ServerState?> ScanAsync(Read read)
    {
        PageBuilder page = read.Page!;
        bool hasIntegers = read.Queries.Shape.Order is KeyOrder.Integer or KeyOrder.WideInteger;
        byte[]? guess = hasIntegers ? _guess.Guess(page.From, page.To, page.Rows) : null;
        ServerState? state =
            await BatchAsync(read, read.Queries.Scan(page, guess ?? page.To), isScan: true).ConfigureAwait(false);
        if (guess is not null && state is not null && !page.HasMore)
        {
            state = await BatchAsync(read, read.Queries.Scan(page, page.To), isScan: true).ConfigureAwait(false);
        }

        if (hasIntegers)
        {
            _guess.Learn(page.Items);
        }

        return state;
    }

    /// <summary>Reads the server's state and then runs a query, in one round trip. Returns null if the shape is out of
    /// date.</summary>
    private async Task<ServerState?> BatchAsync(Read read, NpgsqlBatchCommand? query, bool isScan = false)
    {
        (PostgreSqlQueries queries, CancellationToken token) = (read.Queries, read.Abort.Token);
        bool hasSettings = isScan && queries.MergesRuns;
        using NpgsqlBatch batch = new(read.Connection);

        // The barrier ends the transaction. At any isolation level, the rows are then at least as new as the state.
        string status = gauge is null ? queries.Status : $"{queries.Status}, {WalPositions.Columns}";
        batch.BatchCommands.Add(new($"SELECT {status}") { AppendErrorBarrier = true });
        batch.BatchCommands.Add(ColumnTypes.Query(table));
        if (hasSettings)
        {
            batch.BatchCommands.Add(new(UseIndexOrder));
        }

        if (query is not null)
        {
            batch.BatchCommands.Add(query);
        }

        read.Page?.Clear();
        TimeSpan begun = LagMonitor.Now;
        NpgsqlDataReader rows = await batch.ExecuteReaderAsync(token).ConfigureAwait(false);
        await using var closeRows = rows.ConfigureAwait(false);
        await rows.ReadAsync(token).ConfigureAwait(false);
        if (StateOf(rows, queries.Shape) is not { } state)
        {
            return null;
        }

        state = gauge?.Measure(state, rows, begun, queries.Shape) ?? state;
        await rows.NextResultAsync(token).ConfigureAwait(false);
        if (ColumnTypes.Of(rows) != queries.Shape.Types)
        {
            return null;
        }

        if (hasSettings)
        {
            await rows.NextResultAsync(token).ConfigureAwait(false);
        }

        if (await rows.NextResultAsync(token).ConfigureAwait(false))
        {
            await FillAsync(rows, read, isScan).ConfigureAwait(false);
        }

        return state;
    }

    private static async Task FillAsync(NpgsqlDataReader rows, Read read, bool isScan)
    {
        (PageBuilder page, CancellationToken token) = (read.Page!, read.Abort.Token);
        while (await rows.ReadAsync(token).ConfigureAwait(false))
        {
            if (!isScan)
            {
                AddValue(rows, page);
            }
            else if (!page.TryAdd(rows.GetFieldValue<byte[]>(0), rows.GetFieldValue<byte[]>(1)))
            {
                await DiscardAsync(rows, read.Abort).ConfigureAwait(false);
                return;
            }
        }
    }

    private readonly record struct Read(
        NpgsqlConnection Connection, PostgreSqlQueries Queries, PageBuilder? Page, CancellationTokenSource Abort);
}
