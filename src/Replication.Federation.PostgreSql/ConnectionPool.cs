using System.Data;
using System.Transactions;
using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Work on an open connection. Cancelling <paramref name="abort"/> cancels its query.</summary>
internal delegate Task<T> ConnectionWork<T>(NpgsqlConnection connection, CancellationTokenSource abort);

/// <summary>Runs reads on pooled connections, and replaces all of those when one is dead. Thread-safe.</summary>
internal sealed class ConnectionPool : IAsyncDisposable
{
    // Most abandoned reads have lost a hedge and end at once. Cancelling one costs a thread and a connection.
    private static readonly TimeSpan BeforeCancel = TimeSpan.FromMilliseconds(100);

    // A live connection ends a cancelled query within this time. It is also Npgsql's default.
    private static readonly TimeSpan AfterCancel = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan SearchInterval = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly string? _ownSettings;
    private readonly HostWatch? _hosts;
    private readonly bool _hasSeveralHosts;
    private Generation _current;
    private Task _search = Task.CompletedTask;
    private bool _isDisposed;

    /// <summary>Creates a pool that owns its connections.</summary>
    public ConnectionPool(NpgsqlConnectionStringBuilder settings)
    {
        (_ownSettings, _hasSeveralHosts) = (settings.ConnectionString, HasSeveralHosts(settings));
        _hosts = _hasSeveralHosts ? new(settings.Host!, settings.Port, () => Replace(null)) : null;
        _current = new(CreateDataSource());
    }

    /// <summary>Creates a pool on the application's data source, which it may clear but never disposes.</summary>
    public ConnectionPool(NpgsqlDataSource dataSource) =>
        (_current, _hasSeveralHosts) = (new(dataSource), HasSeveralHosts(new(dataSource.ConnectionString)));

    // Npgsql blocks the cancelling thread until the server responds. A hung server must hold up neither the caller
    // nor the thread pool. Only a query that has a slot starts such a thread.
    public static void CancelInBackground(CancellationTokenSource abort) => _ = Task.Factory.StartNew(
        abort.Cancel, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Runs work that only reads. It runs again if its connection had been closed, as by a restart.</summary>
    public async ValueTask<T> RunAsync<T>(ReadSlots slots, bool isScan, ConnectionWork<T> work, CancellationToken token)
    {
        for (bool isRetry = false; ; isRetry = true)
        {
            await slots.EnterAsync(isScan, token).ConfigureAwait(false);
            Use use = new(Enter());
            Task<T> query = UseAsync(use, work);
            try
            {
                return await query.WaitAsync(token).ConfigureAwait(false);
            }
            catch (NpgsqlException e) when (
                !isRetry && use.HasConnection && e is { IsTransient: true, InnerException: not TimeoutException })
            {
                continue;
            }
            finally
            {
                if (query.IsCompletedSuccessfully)
                {
                    slots.Exit(isScan);
                }
                else
                {
                    _ = ReleaseAsync(use, query, slots, isScan);
                }
            }
        }
    }

    /// <summary>Replaces connections to a standby if a new one reaches a primary, as after a name has moved.</summary>
    /// <remarks>Among several hosts, Npgsql chooses by <c>Target Session Attributes</c>.</remarks>
    public void SearchForPrimary()
    {
        lock (_gate)
        {
            if (_search.IsCompleted && !_hasSeveralHosts && !_isDisposed)
            {
                Generation doubted = _current;
                _search = Task.Run(() => SearchAsync(doubted));
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _isDisposed = true;
        }

        await _stop.CancelAsync().ConfigureAwait(false);
        await _search.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_hosts is not null)
        {
            await _hosts.DisposeAsync().ConfigureAwait(false);
        }

        if (_ownSettings is not null)
        {
            Retire(_current);
        }
    }

    private static bool HasSeveralHosts(NpgsqlConnectionStringBuilder settings) => settings.Host?.Contains(',') == true;

    private static async Task<bool> EndsWithinAsync(Task query, TimeSpan time)
    {
        await query.WaitAsync(time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return query.IsCompleted;
    }

    private async Task<T> UseAsync<T>(Use use, ConnectionWork<T> work)
    {
        try
        {
            // In the caller's transaction, a read would see an old snapshot or uncommitted rows.
            using TransactionScope? outside = Transaction.Current is null
                ? null
                : new(TransactionScopeOption.Suppress, TransactionScopeAsyncFlowOption.Enabled);

            // Opening outlives the read. Otherwise a second host or a distant server would never be reached.
            NpgsqlConnection connection =
                await use.Generation.Source.OpenConnectionAsync(CancellationToken.None).ConfigureAwait(false);
            await using var closeConnection = connection.ConfigureAwait(false);
            use.Generation.LastOpened = Environment.TickCount64;
            use.Abort.Token.ThrowIfCancellationRequested();
            use.HasConnection = true;
            try
            {
                return await work(connection, use.Abort).ConfigureAwait(false);
            }
            finally
            {
                if (connection.State == ConnectionState.Closed)
                {
                    Replace(use.Generation);
                }
            }
        }
        finally
        {
            Leave(use.Generation);
        }
    }

    /// <summary>Frees the slot of a failed or abandoned read once the server is done, or is given up on.</summary>
    private async Task ReleaseAsync(Use use, Task query, ReadSlots slots, bool isScan)
    {
        _ = query.ContinueWith(static ended => ended.Exception, TaskScheduler.Default);
        try
        {
            if (await EndsWithinAsync(query, BeforeCancel).ConfigureAwait(false))
            {
                return;
            }

            _hosts?.Suspect();
            CancelInBackground(use.Abort);
            if (await EndsWithinAsync(query, AfterCancel).ConfigureAwait(false))
            {
                return;
            }

            // With several hosts, opening queries an idle connection for its role, and hangs if that one is dead.
            if (use.HasConnection || (_hasSeveralHosts && use.Generation.LastOpened <= use.Started))
            {
                Replace(use.Generation);
            }

            await Task.WhenAny(query, use.Generation.Retired.Task).ConfigureAwait(false);
        }
        finally
        {
            slots.Exit(isScan);
        }
    }

    private async Task SearchAsync(Generation doubted)
    {
        try
        {
            // A clone has the data source's password and certificates.
            NpgsqlConnectionStringBuilder unpooled =
                new(doubted.Source.ConnectionString) { Pooling = false, Enlist = false };
            using NpgsqlConnection pooled = doubted.Source.CreateConnection();
            NpgsqlConnection fresh =
                await pooled.CloneWithAsync(unpooled.ConnectionString, _stop.Token).ConfigureAwait(false);
            await using var closeFresh = fresh.ConfigureAwait(false);
            await fresh.OpenAsync(_stop.Token).ConfigureAwait(false);
            using NpgsqlCommand role = new("SELECT pg_is_in_recovery()", fresh);
            if (await role.ExecuteScalarAsync(_stop.Token).ConfigureAwait(false) is false)
            {
                Replace(doubted);
            }
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // The pooled connections still work, and the next read of the standby starts another search.
        }

        await Task.Delay(SearchInterval, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private NpgsqlDataSource CreateDataSource()
    {
        NpgsqlConnectionStringBuilder settings = new(_ownSettings);
        if (_hosts?.Responsive is { } hosts)
        {
            // Npgsql refuses Target Session Attributes with a single host.
            settings.Host = hosts.Contains(',') ? hosts : $"{hosts},{hosts}";
        }

        return NpgsqlDataSource.Create(settings);
    }

    // A new data source has room although dead connections fill the old one, and has no host marked as offline.
    private void Replace(Generation? doubted)
    {
        lock (_gate)
        {
            doubted ??= _current;
            if (_isDisposed || _current != doubted)
            {
                return;
            }

            _current = new(_ownSettings is null ? doubted.Source : CreateDataSource());
        }

        Retire(doubted);
    }

    private void Retire(Generation generation)
    {
        generation.Source.Clear();
        generation.Retired.TrySetResult();
        Leave(generation);
    }

    private Generation Enter()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(PostgreSqlSource));
            Interlocked.Increment(ref _current.Users);
            return _current;
        }
    }

    private void Leave(Generation generation)
    {
        if (Interlocked.Decrement(ref generation.Users) == 0 && _ownSettings is not null)
        {
            generation.Source.Dispose();
        }
    }

    /// <summary>The connections that were opened since the last one was found dead.</summary>
    private sealed class Generation(NpgsqlDataSource source)
    {
        // The pool counts as a user until it retires the generation.
        public int Users = 1;

        public NpgsqlDataSource Source => source;

        public TaskCompletionSource Retired { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public long LastOpened { get; set; } = long.MaxValue;
    }

    private sealed class Use(Generation generation)
    {
        public Generation Generation => generation;

        public long Started { get; } = Environment.TickCount64;

        public CancellationTokenSource Abort { get; } = new();

        public bool HasConnection { get; set; }
    }
}
