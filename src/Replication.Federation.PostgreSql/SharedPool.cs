using System.Data.Common;
using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>The connections of all sources in the process that have the same connection settings. Thread-safe.
/// </summary>
/// <remarks>Sizes are fixed at the first read, when the other sources of a federation are known.</remarks>
internal sealed class SharedPool
{
    // A default server accepts 100 connections, and its own applications need most of them.
    private const int MaxPerServer = 40, MaxPerPool = 20;

    // One for a scan and one for gets.
    private const int MinConnections = 2;
    private const int MaxShares = 4;

    private static readonly Lock Registry = new();
    private static readonly Dictionary<string, SharedPool> Pools = [];

    private readonly string _key;
    private readonly NpgsqlConnectionStringBuilder _settings;
    private readonly bool _hasSize;
    private (NpgsqlDataSource Connections, ReadSlots Slots)? _open;
    private int _sources;

    private SharedPool(string key, NpgsqlConnectionStringBuilder settings, bool hasSize) =>
        (_key, _settings, _hasSize) = (key, settings, hasSize);

    /// <summary>Adds a source, which must call <see cref="LeaveAsync"/> once. It opens no connection.</summary>
    public static SharedPool Join(string connectionString)
    {
        // Only a data source validates the combination of settings.
        NpgsqlDataSource.Create(connectionString).Dispose();
        NpgsqlConnectionStringBuilder settings = new(connectionString);

        // Npgsql's builder resolves synonyms, but cannot tell a default from a value that was given.
        DbConnectionStringBuilder given = new() { ConnectionString = settings.ConnectionString };
        string key = string.Join(
            '\0', given.Keys.Cast<string>().Order(StringComparer.Ordinal).Select(name => $"{name}={given[name]}"));
        lock (Registry)
        {
            if (!Pools.TryGetValue(key, out SharedPool? pool))
            {
                Pools[key] = pool = new(key, settings, given.ContainsKey("Maximum Pool Size"));
            }

            pool._sources++;
            return pool;
        }
    }

    /// <summary>Gives a source its share, so that reads of a locked table cannot occupy the whole pool.</summary>
    public (NpgsqlDataSource Connections, ReadSlots Slots) TakeShare()
    {
        lock (Registry)
        {
            ObjectDisposedException.ThrowIf(_sources == 0, this);
            var (connections, all) = _open ??= Open();
            int share = _settings.MaxPoolSize / Math.Min(_sources, MaxShares);
            return (connections, new(Math.Max(share, MinConnections), all));
        }
    }

    public ValueTask LeaveAsync()
    {
        lock (Registry)
        {
            if (--_sources > 0)
            {
                return default;
            }

            Pools.Remove(_key);
        }

        return _open is { } open ? open.Connections.DisposeAsync() : default;
    }

    private (NpgsqlDataSource, ReadSlots) Open()
    {
        if (!_hasSize)
        {
            int pools = Pools.Values.Count(other => other._settings.Port == _settings.Port
                && string.Equals(other._settings.Host, _settings.Host, StringComparison.OrdinalIgnoreCase));
            _settings.MaxPoolSize =
                Math.Max(_settings.MinPoolSize, Math.Clamp(MaxPerServer / pools, MinConnections, MaxPerPool));
        }

        _settings.ApplicationName ??= Environment.GetEnvironmentVariable("PGAPPNAME") ?? "replication-federation";
        return (NpgsqlDataSource.Create(_settings.ConnectionString), new(Math.Max(_settings.MaxPoolSize, 1)));
    }
}
