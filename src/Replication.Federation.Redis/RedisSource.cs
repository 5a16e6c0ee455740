using Replication.Federation.Databases;
using Replication.Federation.Planning;
using StackExchange.Redis;

namespace Replication.Federation.Redis;

/// <summary>Reads the strings, and optionally the hashes, of a Redis database. Thread-safe.</summary>
/// <remarks>A primary serves linearizable reads. A replica serves a consistent prefix, and bounded staleness if the
/// source names its primary. A failure of the database is a <see cref="ReplicationException"/>.</remarks>
public sealed class RedisSource : IFederatedSource, IAsyncDisposable
{
    private const int ScanKeysLimit = 100_000, MaxScans = 4;

    // Redis runs one script at a time and cannot withdraw one. Scans wait here, where gets can overtake them and a
    // caller can still give up.
    private readonly SemaphoreSlim _scans = new(MaxScans);
    private readonly ServerRole _role;
    private readonly KeyReader _keys;
    private readonly ScriptRunner _server;
    private readonly ScriptRunner? _primary;
    private readonly LagMonitor? _monitor;
    private readonly bool _hasIndex, _prefersReplica;

    /// <summary>Creates the source. It connects on the first read.</summary>
    /// <exception cref="ArgumentException">An option is missing or invalid.</exception>
    public RedisSource(RedisSourceOptions options)
        : this(null, null, options)
    {
    }

    /// <summary>Creates a source that reads through the application's multiplexer, and does not dispose it.</summary>
    /// <param name="options">The mapping, without <see cref="RedisSourceOptions.ConnectionString"/>.</param>
    /// <param name="connection">The multiplexer, whose settings decide the database and how soon it reconnects.</param>
    /// <param name="primary">Takes the place of <see cref="RedisSourceOptions.PrimaryConnectionString"/>. It may be
    /// the same multiplexer.</param>
    /// <exception cref="ArgumentException">An option is missing or invalid.</exception>
    public RedisSource(
        RedisSourceOptions options, IConnectionMultiplexer connection, IConnectionMultiplexer? primary = null)
        : this(connection ?? throw new ArgumentNullException(nameof(connection)), primary, options)
    {
    }

    private RedisSource(IConnectionMultiplexer? connection, IConnectionMultiplexer? primary, RedisSourceOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        string? problem = options switch
        {
            { MaxScanKeys: < 0 or > ScanKeysLimit } =>
                $"MaxScanKeys is {options.MaxScanKeys}; it must be from 0 to {ScanKeysLimit}. For more, use an Index.",
            { Index: "" } => "Index is empty. Name a sorted set, or leave it out.",
            { Index: not null, MaxScanKeys: > 0 } => "Set Index or MaxScanKeys, not both.",
            { ConnectionString.Length: > 0 } when connection is not null =>
                "Set ConnectionString or pass a multiplexer, not both.",
            { PrimaryConnectionString: not null } when primary is not null =>
                "Set PrimaryConnectionString or pass the primary's multiplexer, not both.",
            _ => null,
        };
        if (problem is not null)
        {
            throw new ArgumentException(problem);
        }

        (_keys, _hasIndex, _prefersReplica) = (new(options), options.Index is not null, options.Replica);
        _server = new(
            connection is null ? new(options.ConnectionString, nameof(options.ConnectionString)) : new(connection),
            options.Replica ? CommandFlags.PreferReplica : CommandFlags.PreferMaster);
        RedisConnection? toPrimary = options.PrimaryConnectionString is { } text
            ? new(text, nameof(options.PrimaryConnectionString))
            : primary is null ? null : new(primary);
        if (toPrimary is not null)
        {
            _primary = new(toPrimary, CommandFlags.PreferMaster);
            _monitor = new(SampleAsync, MeasureAsync);
        }

        ScanSupport scans = _hasIndex || options.MaxScanKeys > 0 ? ScanSupport.Forward : ScanSupport.None;
        _role = new(
            scans, options.Replica, isMeasured: _monitor is not null,
            scanAdvice: "Redis does not order its keys, so set Index or MaxScanKeys");
    }

    /// <inheritdoc/>
    public SourceCapabilities Capabilities => _role.Capabilities;

    /// <inheritdoc/>
    public TimeSpan? Lag => _monitor?.Lag;

    /// <inheritdoc/>
    /// <exception cref="NotSupportedException">The key has a type that the options do not allow.</exception>
    /// <exception cref="AccessDeniedException">The ACL of the Redis user hides the key.</exception>
    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        (RedisRows rows, ReadLevel level, TimeSpan? staleness) =
            await ServeAsync(PageBuilder.ForKey(key), isScan: false, consistency, cancellationToken)
                .ConfigureAwait(false);
        return rows.Page.ToResult(level, staleness) with { Omission = rows.Omission };
    }

    /// <inheritdoc/>
    /// <exception cref="NotSupportedException">The options allow no scans, the index is unusable, the database has
    /// too many keys, or a key has a type that the options do not allow.</exception>
    /// <exception cref="AccessDeniedException">The ACL of the Redis user hides the index or a key.</exception>
    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        ScanAsync(new(from, to, limit), consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        ScanAsync(PageBuilder.ForRange(query), consistency, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            // Only an ACL that allows the whole prefix allows its lowest key.
            PageBuilder page = new(default, default, PageBuilder.MaxItems) { KeysOnly = true };
            await ReadAsync(page, isScan: false, needsPrimary: false, cancellationToken).ConfigureAwait(false);
            if (Capabilities.Scans != ScanSupport.None)
            {
                await ReadAsync(page, isScan: true, needsPrimary: false, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is NotSupportedException or AccessDeniedException)
        {
            return [e.Message];
        }

        return _primary is not null && await FindPrimaryProblemAsync(cancellationToken).ConfigureAwait(false) is { } why
            ? [$"The staleness of the Redis replica is unknown. {why}"]
            : [];
    }

    /// <summary>Closes the connections that the source has opened.</summary>
    public async ValueTask DisposeAsync()
    {
        await (_monitor?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
        await Task.WhenAll(_server.DisposeAsync().AsTask(), _primary?.DisposeAsync().AsTask() ?? Task.CompletedTask)
            .ConfigureAwait(false);
    }

    // A command that was sent keeps running, and holds its slot.
    private static Task<T> WaitAsync<T>(Task<T> read, CancellationToken token)
    {
        _ = read.ContinueWith(static abandoned => abandoned.Exception, CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        return read.WaitAsync(token);
    }

    private static Task<ServerState> StateAsync(ScriptRunner runner, bool needsPrimary, CancellationToken token) =>
        WaitAsync(
            runner.RunAsync(
                async evaluate => ServerState.Of(await evaluate(ReadScripts.State, [], []).ConfigureAwait(false)),
                state => state.IsPrimary || !needsPrimary),
            token);

    private async Task<LogPosition?> SampleAsync(CancellationToken token) =>
        await StateAsync(_primary!, needsPrimary: true, token).ConfigureAwait(false) is { IsPrimary: true } state
            ? state.Position
            : null;

    private async Task<TimeSpan?> MeasureAsync(CancellationToken token)
    {
        TimeSpan begun = LagMonitor.Now;
        ServerState state = await StateAsync(_server, needsPrimary: false, token).ConfigureAwait(false);
        _role.Observe(IsPrimary(state));
        return IsPrimary(state) && !_prefersReplica ? TimeSpan.Zero : _monitor!.StalenessOf(begun, state.Position);
    }

    // A replica that was detached from a primary that still runs calls itself a primary too.
    private bool IsPrimary(ServerState state) =>
        state.IsPrimary && (_monitor?.PrimaryHistory is not { } history || history == state.History);

    private async Task<string?> FindPrimaryProblemAsync(CancellationToken token)
    {
        ServerState copy = await StateAsync(_server, needsPrimary: false, token).ConfigureAwait(false);
        try
        {
            ServerState primary = await StateAsync(_primary!, needsPrimary: true, token).ConfigureAwait(false);
            return !primary.IsPrimary ? "The server that is named as its primary is a replica. Name the primary."
                : primary.History != copy.History ? "It does not follow the named primary. Name its own primary."
                : copy is { IsPrimary: false, Offset: null } ? "Set replica-read-only, and let it synchronize."
                : null;
        }
        catch (Exception e) when (e is ReplicationException or NotSupportedException)
        {
            return $"Its primary cannot be read: {e.Message}";
        }
    }

    private async ValueTask<KeyValuePage> ScanAsync(
        PageBuilder page, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        if (Capabilities.Scans == ScanSupport.None)
        {
            throw new NotSupportedException("Redis does not order its keys. To scan, set Index or MaxScanKeys.");
        }

        (RedisRows rows, ReadLevel level, TimeSpan? staleness) =
            await ServeAsync(page, isScan: true, consistency, cancellationToken).ConfigureAwait(false);
        return rows.Page.ToPage(level, staleness) with { Omission = rows.Omission };
    }

    private async Task<(RedisRows, ReadLevel, TimeSpan?)> ServeAsync(
        PageBuilder page, bool isScan, ReadConsistency consistency, CancellationToken token)
    {
        await (_monitor?.StartAsync(token) ?? Task.CompletedTask).ConfigureAwait(false);
        TimeSpan begun = LagMonitor.Now;
        bool needsPrimary = !_prefersReplica && !(_monitor is null ? ReadLevel.ConsistentPrefix
            : ReadLevel.BoundedStaleness).Implies(consistency.Level);
        RedisRows rows = await ReadAsync(page, isScan, needsPrimary, token).ConfigureAwait(false);
        TimeSpan? staleness = _monitor?.StalenessOf(begun, rows.State.Position);
        return (rows, _role.Served(consistency, IsPrimary(rows.State), staleness), staleness);
    }

    private Task<RedisRows> ReadAsync(PageBuilder page, bool isScan, bool needsPrimary, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        return WaitAsync(isScan ? UseSlotAsync() : RunAsync(), token);

        async Task<RedisRows> UseSlotAsync()
        {
            await _scans.WaitAsync(token).ConfigureAwait(false);
            try
            {
                return await RunAsync().ConfigureAwait(false);
            }
            finally
            {
                _scans.Release();
            }
        }

        Task<RedisRows> RunAsync() =>
            _server.RunAsync(AttemptAsync, rows => rows.State.IsPrimary || !needsPrimary, isScan && !_hasIndex);

        Task<RedisRows> AttemptAsync(Evaluate evaluate)
        {
            token.ThrowIfCancellationRequested();
            page.Clear();
            return !isScan ? _keys.GetAsync(evaluate, page)
                : _hasIndex ? _keys.ScanIndexAsync(evaluate, page)
                : _keys.ScanAllAsync(evaluate, page, token);
        }
    }
}
