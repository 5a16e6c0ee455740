using System.Data.Common;
using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>The connections of all sources in the process that have the same connection settings or data source.
/// Thread-safe.</summary>
/// <remarks>Sizes are fixed at the first read, when the other sources of a federation are known.</remarks>
internal sealed class SharedPool
{
    // A default server accepts 100 connections, and its own applications need most of them.
    private const int MaxPerServer = 40, MaxPerPool = 20;

    // One for a scan and one for gets.
    private const int MinConnections = 2;
    private const int MaxShares = 4;

    private static readonly Lock Registry = new();
    private static readonly Dictionary<object, SharedPool> Pools = [];

    private readonly object _key;
    private readonly NpgsqlConnectionStringBuilder _settings;
    private readonly bool _hasSize;
    private (ConnectionPool Connections, ReadSlots Slots, int Size)? _open;
    private int _members, _sources;

    private SharedPool(object key, NpgsqlConnectionStringBuilder settings, bool hasSize) =>
        (_key, _settings, _hasSize) = (key, settings, hasSize);

    /// <summary>Describes the pool of a connection string, for <see cref="Join"/>.</summary>
    /// <exception cref="ArgumentException">The string is invalid.</exception>
    public static SharedPool For(string connectionString, string option)
    {
        NpgsqlConnectionStringBuilder settings;
        try
        {
            // Only a data source validates the combination of settings.
            NpgsqlDataSource.Create(connectionString).Dispose();
            settings = new(connectionString);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            // Npgsql's message can quote the password.
            throw new ArgumentException($"{option} is not a valid Npgsql connection string. "
                + "Use the form 'Host=HOST;Database=NAME;Username=USER;Password=PASSWORD', not a URL, and only "
                + "settings that Npgsql knows. It has no Multiplexing or Write Coalescing Buffer Threshold Bytes.");
        }

        // Npgsql's builder resolves synonyms, but cannot tell a default from a value that was given.
        DbConnectionStringBuilder given = new() { ConnectionString = settings.ConnectionString };
        string key = string.Join(
            '\0', given.Keys.Cast<string>().Order(StringComparer.Ordinal).Select(name => $"{name}={given[name]}"));

        // Reads leave no state in a session, and Npgsql cannot cancel a query until its reset has been answered.
        settings.NoResetOnClose |= !given.ContainsKey("No Reset On Close");

        // Npgsql remembers each host's role for 10 s by default, and would overlook a promotion for that long.
        settings.HostRecheckSeconds = given.ContainsKey("Host Recheck Seconds") ? settings.HostRecheckSeconds : 2;
        return new(key, settings, given.ContainsKey("Maximum Pool Size"));
    }

    /// <summary>Describes the pool of an application's data source, for <see cref="Join"/>.</summary>
    public static SharedPool For(NpgsqlDataSource dataSource) =>
        new(dataSource, new(dataSource.ConnectionString), hasSize: true);

    /// <summary>Joins an equal pool or registers this one. It opens no connection.</summary>
    /// <param name="isSampler">Whether the member only samples positions, and so reduces no source's share.</param>
    public Member Join(bool isSampler)
    {
        lock (Registry)
        {
            SharedPool pool = Pools.TryAdd(_key, this) ? this : Pools[_key];
            pool._members++;
            pool._sources += isSampler ? 0 : 1;
            return new(pool, isSampler);
        }
    }

    /// <summary>Gives a source its share, so that reads of a locked table cannot occupy the whole pool.</summary>
    private (ConnectionPool Connections, ReadSlots Slots) TakeShare(bool isSampler)
    {
        lock (Registry)
        {
            ObjectDisposedException.ThrowIf(_members == 0, typeof(PostgreSqlSource));
            var (connections, all, size) = _open ??= Open();
            int share = isSampler ? 0 : size / Math.Clamp(_sources, 1, MaxShares);
            return (connections, new(Math.Max(share, MinConnections), all));
        }
    }

    private ValueTask LeaveAsync(bool isSampler)
    {
        lock (Registry)
        {
            _sources -= isSampler ? 0 : 1;
            if (--_members > 0)
            {
                return default;
            }

            Pools.Remove(_key);
        }

        return _open is { } open ? open.Connections.DisposeAsync() : default;
    }

    private (ConnectionPool, ReadSlots, int) Open()
    {
        if (_key is NpgsqlDataSource dataSource)
        {
            // The application keeps half of its connections.
            int half = Math.Max(_settings.MaxPoolSize / 2, 1);
            return (new(dataSource), new(half), half);
        }

        if (!_hasSize)
        {
            int pools = Pools.Values.Count(other => other._settings.Port == _settings.Port
                && string.Equals(other._settings.Host, _settings.Host, StringComparison.OrdinalIgnoreCase));
            _settings.MaxPoolSize =
                Math.Max(_settings.MinPoolSize, Math.Clamp(MaxPerServer / pools, MinConnections, MaxPerPool));
        }

        _settings.ApplicationName ??= Environment.GetEnvironmentVariable("PGAPPNAME") ?? "replication-federation";
        int size = Math.Max(_settings.MaxPoolSize, 1);
        return (new(_settings), new(size), size);
    }

    /// <summary>One user's share of the pool. Thread-safe.</summary>
    internal sealed class Member(SharedPool pool, bool isSampler) : IAsyncDisposable
    {
        private readonly Lazy<(ConnectionPool Connections, ReadSlots Slots)> _share =
            new(() => pool.TakeShare(isSampler));

        private bool _isDisposed;

        /// <inheritdoc cref="ConnectionPool.RunAsync"/>
        public ValueTask<T> RunAsync<T>(bool isScan, ConnectionWork<T> work, CancellationToken token)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(PostgreSqlSource));
            return _share.Value.Connections.RunAsync(_share.Value.Slots, isScan, work, token);
        }

        /// <inheritdoc cref="ConnectionPool.SearchForPrimary"/>
        public void SearchForPrimary() => _share.Value.Connections.SearchForPrimary();

        public ValueTask DisposeAsync() =>
            Interlocked.Exchange(ref _isDisposed, true) ? default : pool.LeaveAsync(isSampler);
    }
}
