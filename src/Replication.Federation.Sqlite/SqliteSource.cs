using Microsoft.Data.Sqlite;
using Replication.Federation.Databases;

namespace Replication.Federation.Sqlite;

/// <summary>Reads a SQLite table or view as keys and values. Thread-safe.</summary>
/// <remarks>Reads are linearizable. A failure of the database is a <see cref="ReplicationException"/>, and
/// a row that the mapping cannot represent a <see cref="NotSupportedException"/>.</remarks>
public sealed class SqliteSource : IFederatedSource, IAsyncDisposable
{
    private const int MaxThreads = 8;

    private readonly ReadSlots _threads = new(MaxThreads);
    private readonly ServerRole _role = new(ScanSupport.Forward, configuredAsCopy: false);
    private readonly SqlTable _table;
    private readonly SqliteFile _file;
    private readonly string _path;
    private volatile bool _isDisposed;

    /// <summary>Creates the source. It opens the file for each read, so it also sees a file that was replaced.
    /// </summary>
    /// <exception cref="ArgumentException">An option is missing or invalid.</exception>
    public SqliteSource(SqliteSourceOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _table = new(options);
        _path = string.IsNullOrEmpty(options.Path)
            ? throw new ArgumentException("Path is empty. Set it to the database file.")
            : Path.GetFullPath(options.Path);
        _file = new(_path);
    }

    /// <inheritdoc/>
    public SourceCapabilities Capabilities => _role.Capabilities;

    /// <inheritdoc/>
    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        PageBuilder page = PageBuilder.ForKey(key, _table);
        await ReadAsync(query => query.Get(page), isScan: false, cancellationToken).ConfigureAwait(false);
        return page.ToResult(_role.Served(consistency, isPrimary: true));
    }

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        ScanAsync(new(from, to, limit, _table), consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        ScanAsync(PageBuilder.ForRange(query, table: _table), consistency, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken = default) =>
        await ReadAsync(query => query.FindProblems(), isScan: true, cancellationToken).ConfigureAwait(false);

    /// <summary>Interrupts running reads, and waits until they have closed the file.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, true))
        {
            return;
        }

        for (int i = 0; i < MaxThreads; i++)
        {
            await _threads.EnterAsync(isScan: false, CancellationToken.None).ConfigureAwait(false);
        }

        for (int i = 0; i < MaxThreads; i++)
        {
            _threads.Exit(isScan: false);
        }
    }

    private async ValueTask<KeyValuePage> ScanAsync(
        PageBuilder page, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        await ReadAsync(query => query.Scan(page), isScan: true, cancellationToken).ConfigureAwait(false);
        return page.ToPage(_role.Served(consistency, isPrimary: true));
    }

    // SQLite only has blocking calls. On the thread pool, a locked file would starve the other sources.
    private async Task<T> ReadAsync<T>(Func<SqliteQuery, T> read, bool isScan, CancellationToken token)
    {
        await _threads.EnterAsync(isScan, token).ConfigureAwait(false);
        T result = await Task.Factory.StartNew(() => Read(read, isScan, token), CancellationToken.None,
                TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
                TaskScheduler.Default)
            .WaitAsync(token).ConfigureAwait(false);
        token.ThrowIfCancellationRequested();
        return result;
    }

    private T Read<T>(Func<SqliteQuery, T> read, bool isScan, CancellationToken token)
    {
        try
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _file.Read(
                connection => read(new(connection, _table)), () => token.IsCancellationRequested || _isDisposed);
        }
        catch (SqliteException) when (token.IsCancellationRequested)
        {
            // ReadAsync reports the cancellation.
            return default!;
        }
        catch (SqliteException e)
        {
            // A gateway sends the message to its callers, and only logs the inner exception.
            throw new ReplicationException(
                $"Reading {_table.Name} failed: {e.Message}", new IOException($"'{_path}' cannot be read.", e));
        }
        finally
        {
            _threads.Exit(isScan);
        }
    }
}
