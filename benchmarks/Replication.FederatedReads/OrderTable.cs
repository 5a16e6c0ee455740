using System.Globalization;
using Npgsql;
using Replication.Federation;
using Replication.Federation.PostgreSql;

namespace Replication.FederatedReads;

/// <summary>A table of orders, read as JSON through Npgsql or a reader. Both have default options.</summary>
/// <remarks>Every read checks the size of what it got.</remarks>
internal sealed class OrderTable : IAsyncDisposable
{
    private const string Prefix = "orders/";

    private readonly string _name, _getQuery;
    private readonly PostgreSqlSource _source;
    private readonly FederatedReader _reader;
    private readonly List<(object Id, string Key, int Length)> _rows = [];
    private readonly Dictionary<int, long> _sessionNanoseconds = [];

    public OrderTable(string connectionString, SqlKeyType type)
    {
        (Type, _name) = (type, $"orders_{(int)type}");
        _getQuery = $"SELECT row_to_json(t.*)::text FROM {_name} t WHERE id = $1";
        Direct = NpgsqlDataSource.Create(connectionString);
        Tuned = NpgsqlDataSource.Create($"{connectionString};No Reset On Close=true;Max Auto Prepare=10");
        _source = new(new() { ConnectionString = connectionString, Table = _name, KeyColumn = "id", KeyType = type });
        _reader = new(options =>
        {
            options.AddSource("shop", _source);
            options.Mount(Prefix, "shop");
        });
    }

    public SqlKeyType Type { get; }

    public NpgsqlDataSource Direct { get; }

    /// <summary>Gets connections that prepare statements, and skip Npgsql's reset of each session.</summary>
    public NpgsqlDataSource Tuned { get; }

    public int Count => _rows.Count;

    public long Bytes { get; private set; }

    public async Task FillAsync(int rows)
    {
        (string column, string id) = Type switch
        {
            SqlKeyType.Integer => ("bigint", "n"),
            SqlKeyType.Uuid => ("uuid", "md5(n::text)::uuid"),
            _ => ("text COLLATE \"C\"", "'ORD-' || upper(left(md5(n::text), 16))"),
        };
        await ExecuteAsync($"""
            CREATE TABLE {_name} (
                id {column} PRIMARY KEY, customer_id bigint, email text, status text, total numeric(12, 2),
                placed_at timestamptz, address jsonb, note text);
            INSERT INTO {_name}
            SELECT {id}, n % 9973, 'customer' || n % 9973 || '@example.com',
                (ARRAY['placed', 'paid', 'shipped'])[n % 3 + 1], n % 100000 / 100.0,
                '2026-01-01'::timestamptz + n * interval '37 s',
                jsonb_build_object('street', n % 400 || ' Market Street', 'city', 'Zürich', 'zip', 8000 + n % 90),
                repeat(md5(n::text), n % 5)
            FROM generate_series(1, {rows}) n
            """);
        await ExecuteAsync($"VACUUM ANALYZE {_name}");
        await using NpgsqlCommand list =
            Direct.CreateCommand($"SELECT id, octet_length(row_to_json(t.*)::text) FROM {_name} t");
        await using NpgsqlDataReader row = await list.ExecuteReaderAsync();
        while (await row.ReadAsync())
        {
            _rows.Add((row[0], $"{Prefix}{row[0]}", row.GetInt32(1)));
            Bytes += _rows[^1].Length;
        }

        if (await _source.CheckAsync() is [var problem, ..])
        {
            throw new InvalidOperationException(problem);
        }
    }

    /// <summary>Gets a random row, and returns 1.</summary>
    /// <param name="connections">Npgsql's connections; null for the reader.</param>
    public async Task<int> GetAsync(NpgsqlDataSource? connections)
    {
        (object id, string key, int length) = _rows[Random.Shared.Next(Count)];
        if (connections is null)
        {
            Require(length, (await _reader.GetAsync(key)).Value.Length);
            return 1;
        }

        await using NpgsqlCommand command = connections.CreateCommand(_getQuery);
        command.Parameters.Add(new() { Value = id });
        await using NpgsqlDataReader row = await command.ExecuteReaderAsync();
        Require(length, await row.ReadAsync() ? row.GetFieldValue<byte[]>(0).Length : 0);
        return 1;
    }

    /// <summary>Reads all rows in the order of their keys, and returns their number. Npgsql needs one query.</summary>
    /// <inheritdoc cref="GetAsync"/>
    public async Task<int> ScanAsync(NpgsqlDataSource? connections)
    {
        (int count, long bytes) = (0, 0);
        if (connections is null)
        {
            await foreach (KeyValueItem item in _reader.ScanAsync(KeyRange.Prefix(Prefix)))
            {
                (count, bytes) = (count + 1, bytes + item.Value.Length);
            }
        }
        else
        {
            await using NpgsqlCommand command =
                connections.CreateCommand($"SELECT id, row_to_json(t.*)::text FROM {_name} t ORDER BY id");
            await using NpgsqlDataReader row = await command.ExecuteReaderAsync();
            while (await row.ReadAsync())
            {
                _ = row.GetValue(0);
                (count, bytes) = (count + 1, bytes + row.GetFieldValue<byte[]>(1).Length);
            }
        }

        Require(Count, count);
        Require(Bytes, bytes);
        return count;
    }

    /// <summary>Gets the CPU time of this process and of the server's sessions so far.</summary>
    public async Task<TimeSpan> CpuTimeAsync()
    {
        await using NpgsqlCommand command =
            Direct.CreateCommand("SELECT array_agg(pid) FROM pg_stat_activity WHERE backend_type = 'client backend'");
        foreach (int pid in (int[])(await command.ExecuteScalarAsync())!)
        {
            try
            {
                // Unlike the times in "stat", this counts nanoseconds.
                string times = await File.ReadAllTextAsync($"/proc/{pid}/schedstat");
                _sessionNanoseconds[pid] = long.Parse(times.Split(' ')[0], CultureInfo.InvariantCulture);
            }
            catch (IOException) when (!Directory.Exists($"/proc/{pid}"))
            {
                // The session has just ended.
            }
        }

        return Environment.CpuUsage.TotalTime + TimeSpan.FromTicks(_sessionNanoseconds.Values.Sum() / 100);
    }

    public async ValueTask DisposeAsync()
    {
        await _reader.DisposeAsync();
        await Direct.DisposeAsync();
        await Tuned.DisposeAsync();
    }

    private static void Require(long expected, long actual)
    {
        if (expected != actual)
        {
            throw new InvalidOperationException($"A read returned {actual} rows or bytes instead of {expected}.");
        }
    }

    private async Task ExecuteAsync(string sql)
    {
        await using NpgsqlCommand command = Direct.CreateCommand(sql);
        command.CommandTimeout = 0;
        await command.ExecuteNonQueryAsync();
    }
}
