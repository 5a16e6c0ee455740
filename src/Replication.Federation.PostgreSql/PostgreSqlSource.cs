using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Reads a PostgreSQL table or view as keys and values. Thread-safe.</summary>
/// <remarks>A primary serves linearizable reads, and a standby a consistent prefix. A standby whose primary is named
/// also serves bounded staleness. A failure of the database is a <see cref="ReplicationException"/>.</remarks>
public sealed class PostgreSqlSource : IFederatedSource, IAsyncDisposable
{
    private const string HiddenRows = "PostgreSQL's row-level security may hide rows from the source's user";

    private readonly SqlTable _table;
    private readonly TableReader _reader;
    private readonly ServerRole _role;
    private readonly SharedPool.Member _pool;
    private readonly StandbyGauge? _gauge;
    private readonly bool _expectsPrimary;

    // SQL cannot limit bytes, so the number of rows follows the size of recent values.
    private volatile int _maxRows = PageBuilder.MaxItems;

    /// <summary>Creates a source with its own connections. It connects on the first read.</summary>
    /// <exception cref="ArgumentException">An option is missing or invalid.</exception>
    public PostgreSqlSource(PostgreSqlSourceOptions options)
        : this(options, PoolOf(options, null), PrimaryOf(options, null))
    {
    }

    /// <summary>Creates a source that uses up to half of the application's connections.</summary>
    /// <param name="dataSource">The connections. The source does not dispose it, but clears its pool when it finds a
    /// dead connection.</param>
    /// <param name="options">The mapping, without a <see cref="PostgreSqlSourceOptions.ConnectionString"/>.</param>
    /// <param name="primary">Takes the place of <see cref="PostgreSqlSourceOptions.PrimaryConnectionString"/>.</param>
    /// <exception cref="ArgumentException">An option is missing or invalid.</exception>
    public PostgreSqlSource(
        NpgsqlDataSource dataSource, PostgreSqlSourceOptions options, NpgsqlDataSource? primary = null)
        : this(options, PoolOf(options, NotNull(dataSource)), PrimaryOf(options, primary))
    {
    }

    private PostgreSqlSource(PostgreSqlSourceOptions options, SharedPool pool, SharedPool? primary)
    {
        _table = new(options, options.Schema);
        _role = new(ScanSupport.Forward, options.Standby, isMeasured: primary is not null);
        _pool = pool.Join(isSampler: false);
        _gauge = primary is null ? null : new(primary.Join(isSampler: true), MeasureAsync);
        _reader = new(_table, _gauge, PreparedGets.For(options.ConnectionString));
        _expectsPrimary = !options.Standby && primary is null;
    }

    /// <inheritdoc/>
    public SourceCapabilities Capabilities => _role.Capabilities;

    /// <inheritdoc/>
    public TimeSpan? Lag => _gauge?.Monitor.Lag;

    /// <inheritdoc/>
    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        PageBuilder page = PageBuilder.ForKey(key, _table);
        ServerState state = await ReadAsync(page, isScan: false, cancellationToken).ConfigureAwait(false);
        KeyValueReadResult result =
            page.ToResult(_role.Served(consistency, state.IsPrimary, state.Staleness), state.Staleness);
        return state.HidesRows && !result.Found ? result with { Omission = HiddenRows } : result;
    }

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        ScanAsync(new(from, to, Math.Min(limit, _maxRows), _table), consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        ScanAsync(
            PageBuilder.ForRange(query, query is { KeysOnly: true } ? int.MaxValue : _maxRows, _table), consistency,
            cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken = default)
    {
        string unknown = $"The staleness of {_table.Name} is unknown";
        List<string> problems;
        try
        {
            problems = await _pool.RunAsync(isScan: true, FindAsync, cancellationToken).ConfigureAwait(false);
        }
        catch (NpgsqlException e)
        {
            throw Failure(e);
        }

        try
        {
            if (_gauge is not null && await _gauge.SampleAsync(cancellationToken).ConfigureAwait(false) is null)
            {
                problems.Add($"{unknown}: the server that is named as its primary is a standby.");
            }
        }
        catch (NpgsqlException e)
        {
            problems.Add(PostgreSqlErrors.Translate(e, $"{unknown}, because reading its primary failed").Message);
        }

        return problems;

        async Task<List<string>> FindAsync(NpgsqlConnection connection, CancellationTokenSource abort)
        {
            PostgreSqlQueries queries = await _reader.LoadAsync(connection, abort.Token).ConfigureAwait(false);
            List<string> found = await new MappingCheck(connection, _table, queries).FindProblemsAsync(abort.Token)
                .ConfigureAwait(false);
            string? why = _gauge is null ? null
                : await _gauge.FindProblemAsync(connection, queries.Shape, abort.Token).ConfigureAwait(false);
            return why is null ? found : [.. found, $"{unknown}: {why}."];
        }
    }

    /// <summary>Closes its own connections, unless another source shares them.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_gauge is not null)
        {
            await _gauge.DisposeAsync().ConfigureAwait(false);
        }

        await _pool.DisposeAsync().ConfigureAwait(false);
    }

    private static NpgsqlDataSource NotNull(NpgsqlDataSource dataSource) =>
        dataSource ?? throw new ArgumentNullException(nameof(dataSource));

    private static SharedPool PoolOf(PostgreSqlSourceOptions options, NpgsqlDataSource? dataSource)
    {
        ArgumentNullException.ThrowIfNull(options);
        return PoolOf(options.ConnectionString, nameof(options.ConnectionString), dataSource);
    }

    private static SharedPool? PrimaryOf(PostgreSqlSourceOptions options, NpgsqlDataSource? primary) =>
        options.PrimaryConnectionString is null && primary is null
            ? null
            : PoolOf(options.PrimaryConnectionString ?? "", nameof(options.PrimaryConnectionString), primary);

    private static SharedPool PoolOf(string connectionString, string option, NpgsqlDataSource? dataSource) =>
        dataSource is null ? SharedPool.For(connectionString, option)
        : string.IsNullOrEmpty(connectionString) ? SharedPool.For(dataSource)
        : throw new ArgumentException($"Both {option} and a data source are given. Remove one of them.");

    private async ValueTask<KeyValuePage> ScanAsync(
        PageBuilder page, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        ServerState state = await ReadAsync(page, isScan: true, cancellationToken).ConfigureAwait(false);
        if (!page.KeysOnly && page.Count > 0)
        {
            _maxRows = page.EstimateCapacity();
        }

        KeyValuePage result = page.ToPage(_role.Served(consistency, state.IsPrimary, state.Staleness), state.Staleness);
        return state.HidesRows ? result with { Omission = HiddenRows } : result;
    }

    private async ValueTask<ServerState> ReadAsync(PageBuilder? page, bool isScan, CancellationToken token)
    {
        if (_gauge is not null)
        {
            await _gauge.Monitor.StartAsync(token).ConfigureAwait(false);
        }

        try
        {
            ServerState state = await _pool.RunAsync(
                isScan, (connection, abort) => _reader.ReadAsync(connection, page, isScan, abort), token)
                .ConfigureAwait(false);
            if (_expectsPrimary && !state.IsPrimary)
            {
                _pool.SearchForPrimary();
            }

            return state;
        }
        catch (NpgsqlException e)
        {
            throw Failure(e);
        }
    }

    private async Task<TimeSpan?> MeasureAsync(CancellationToken token)
    {
        ServerState state = await ReadAsync(null, isScan: false, token).ConfigureAwait(false);
        return _role.Served(ReadConsistency.Eventual, state.IsPrimary) == ReadLevel.Linearizable
            ? TimeSpan.Zero
            : state.Staleness;
    }

    private ReplicationException Failure(NpgsqlException e) =>
        PostgreSqlErrors.Translate(e, $"Reading {_table.Name} from PostgreSQL failed");
}
