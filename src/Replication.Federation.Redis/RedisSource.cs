using Replication.Errors;
using Replication.Federation.Databases;
using Replication.Kv;
using StackExchange.Redis;

namespace Replication.Federation.Redis;

/// <summary>Reads the strings of a Redis database. Thread-safe.</summary>
/// <remarks>A primary serves linearizable reads, and a replica a consistent prefix. A failure of the database is a
/// <see cref="ReplicationException"/>.</remarks>
public sealed class RedisSource : IFederatedSource, IAsyncDisposable
{
    private const int ScanKeysLimit = 100_000, MaxIndexScans = 4;

    private readonly Lock _lock = new();
    private readonly ConfigurationOptions _configuration;
    private readonly ServerRole _role;
    private readonly CommandFlags _routing;
    private readonly RedisKey[] _index;
    private readonly string _prefix;
    private readonly string? _scanScript;
    private readonly SemaphoreSlim _scans;
    private readonly int _maxScanKeys;
    private Task<ConnectionMultiplexer>? _connection;
    private bool _isDisposed;

    /// <summary>Creates the source. It connects on the first read.</summary>
    /// <exception cref="ArgumentException">An option is missing or invalid.</exception>
    public RedisSource(RedisSourceOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _scanScript = options switch
        {
            { MaxScanKeys: < 0 or > ScanKeysLimit } => throw new ArgumentException(
                $"MaxScanKeys is {options.MaxScanKeys}; it must be from 0 to {ScanKeysLimit}. For more, use an Index."),
            { Index: "" } => throw new ArgumentException("Index is empty. Name a sorted set, or leave it out."),
            { Index: not null, MaxScanKeys: > 0 } => throw new ArgumentException("Set Index or MaxScanKeys, not both."),
            { Index: not null } => ReadScripts.ScanIndex,
            { MaxScanKeys: > 0 } => ReadScripts.ScanAll,
            _ => null,
        };
        _configuration = Parse(options.ConnectionString) ?? throw new ArgumentException(
            "ConnectionString is not a valid StackExchange.Redis connection string. "
                + "Use the form 'HOST:PORT,password=PASSWORD', not a URL.");
        _configuration.AbortOnConnectFail = false;
        _configuration.BacklogPolicy = BacklogPolicy.FailFast;
        _configuration.IncludeDetailInExceptions = false;
        _role = new(_scanScript is null ? ScanSupport.None : ScanSupport.Forward, options.Replica);
        _routing = options.Replica ? CommandFlags.PreferReplica : CommandFlags.PreferMaster;
        _scans = new(options.Index is null ? 1 : MaxIndexScans);
        _index = options.Index is null ? [] : [options.Index];
        (_prefix, _maxScanKeys) = (options.KeyPrefix ?? "", options.MaxScanKeys);
    }

    /// <inheritdoc/>
    public SourceCapabilities Capabilities => _role.Capabilities;

    /// <inheritdoc/>
    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        PageBuilder page = PageBuilder.ForKey(key);
        bool isPrimary = await ReadAsync(ReadScripts.Get, page, cancellationToken).ConfigureAwait(false);
        return page.ToResult(_role.Served(consistency, isPrimary));
    }

    /// <inheritdoc/>
    /// <exception cref="NotSupportedException">The options allow no scans, the index is unusable, or the database
    /// has too many keys.</exception>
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
            PageBuilder empty = new(new byte[1], new byte[1], 1) { KeysOnly = true };
            await ReadAsync(_scanScript ?? ReadScripts.Get, empty, cancellationToken).ConfigureAwait(false);
            return [];
        }
        catch (NotSupportedException e)
        {
            return [e.Message];
        }
    }

    /// <summary>Closes the connection.</summary>
    public async ValueTask DisposeAsync()
    {
        Task<ConnectionMultiplexer>? connection;
        lock (_lock)
        {
            (connection, _connection, _isDisposed) = (_connection, null, true);
        }

        await (connection ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (connection is { IsCompletedSuccessfully: true })
        {
            await connection.Result.DisposeAsync().ConfigureAwait(false);
        }
    }

    private static ConfigurationOptions? Parse(string text)
    {
        try
        {
            // The driver would take a URL for a host name, and quote it with its password in errors.
            ConfigurationOptions parsed = ConfigurationOptions.Parse(text);
            return parsed.EndPoints.Count == 0
                || parsed.EndPoints.Any(host => $"{host}".Contains("://", StringComparison.Ordinal)) ? null : parsed;
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    private async ValueTask<KeyValuePage> ScanAsync(
        PageBuilder page, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        string script = _scanScript
            ?? throw new NotSupportedException("Redis does not order its keys. To scan, set Index or MaxScanKeys.");
        bool isPrimary = await ReadAsync(script, page, cancellationToken).ConfigureAwait(false);
        return page.ToPage(_role.Served(consistency, isPrimary));
    }

    // Once created, the multiplexer reconnects by itself.
    private Task<ConnectionMultiplexer> ConnectAsync()
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _connection is { IsFaulted: false }
                ? _connection
                : _connection = Task.Run(() => ConnectionMultiplexer.ConnectAsync(_configuration));
        }
    }

    // Redis runs one script at a time and cannot withdraw one. Scans wait here, where gets can overtake them and a
    // caller can still give up.
    private async Task<RedisResult> EvaluateAsync(
        IDatabase database, string script, PageBuilder page, CancellationToken token)
    {
        SemaphoreSlim? limit = script == ReadScripts.Get ? null : _scans;
        await (limit?.WaitAsync(token) ?? Task.CompletedTask).ConfigureAwait(false);
        try
        {
            token.ThrowIfCancellationRequested();
            RedisValue[] arguments =
                [_prefix, page.From, page.To, page.Rows, PageBuilder.MaxBytes, _maxScanKeys, page.KeysOnly ? 1 : 0];
            return await database.ScriptEvaluateAsync(script, _index, arguments, _routing).ConfigureAwait(false);
        }
        finally
        {
            limit?.Release();
        }
    }

    /// <summary>Fills the page, and returns whether the server is a primary.</summary>
    private async Task<bool> ReadAsync(string script, PageBuilder page, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        try
        {
            ConnectionMultiplexer connection = await ConnectAsync().WaitAsync(token).ConfigureAwait(false);
            RedisResult reply = await EvaluateAsync(connection.GetDatabase(), script, page, token)
                .WaitAsync(token).ConfigureAwait(false);
            bool hasRoom = true;
            for (int i = 1; hasRoom && i < reply.Length; i += 2)
            {
                hasRoom = page.TryAdd((byte[])reply[i]!, (byte[])reply[i + 1]!);
            }

            return (bool)reply[0];
        }
        catch (RedisServerException e) when (e.Message.Contains("WRONGTYPE", StringComparison.Ordinal))
        {
            throw new NotSupportedException("A Redis key is not a string, or the index is not a sorted set. "
                + "Choose a KeyPrefix or an Index that has only strings.", e);
        }
        catch (RedisServerException e) when (e.Message.Split(' ', 2) is ["UNSUPPORTED", string reason])
        {
            // Unlike a failure, this does not open the circuit for the reads that still work.
            throw new NotSupportedException(reason, e);
        }
        catch (Exception e) when (e is RedisException or RedisTimeoutException or RedisCommandException)
        {
            // A gateway sends the message to its callers, and the driver's can name hosts and users.
            string reason = e is RedisServerException ? "refused the read" : "is not connected or did not respond";
            throw new ReplicationException($"Redis {reason}. The reader's log has the details.", e);
        }
    }
}
