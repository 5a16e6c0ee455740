using System.Text.Json;
using Npgsql;
using NpgsqlTypes;

namespace Replication.Services.Comparison;

/// <summary>A line on new tables of JSON documents, through prepared statements.</summary>
internal sealed class PostgreSqlShop(Line line, string connectionString) : Shop(line)
{
    private const string PageQuery = "SELECT body FROM orders WHERE body->>'customer' = $1 ORDER BY id LIMIT 20";

    private readonly NpgsqlDataSource _source = NpgsqlDataSource.Create(
        $"{connectionString};Max Auto Prepare=16;No Reset On Close=true;SSL Mode=Disable;GSS Encryption Mode=Disable");

    public override async Task CreateAsync()
    {
        await ExecuteAsync("""
            DROP TABLE IF EXISTS accounts, orders, events, fence, queue;
            CREATE TABLE accounts (id text COLLATE "C" PRIMARY KEY, body jsonb NOT NULL) WITH (fillfactor = 70);
            CREATE TABLE orders (id text COLLATE "C" PRIMARY KEY, body jsonb NOT NULL);
            CREATE INDEX by_customer ON orders ((body->>'customer'), id);
            CREATE UNIQUE INDEX by_coupon ON orders ((body->>'coupon'));
            CREATE TABLE events (position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, body jsonb NOT NULL);
            CREATE TABLE queue (due timestamptz NOT NULL DEFAULT now(), body jsonb NOT NULL)
                WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, vacuum_truncate = off);
            CREATE INDEX by_due ON queue (due);
            CREATE TABLE fence AS SELECT 0::bigint AS token
            """);
        await CopyAsync("accounts", Line.Accounts, number => ($"{number}", Account.Opening));
        await CopyAsync("orders", Line.Orders, number => (Order.NewId(), Order.Numbered(number)));
        await ExecuteAsync(
            $"INSERT INTO queue SELECT now() + interval '1 day', $1 FROM generate_series(1, {Line.Delayed})",
            Json(Order.Numbered(0)));
        await ExecuteAsync("VACUUM ANALYZE accounts, orders, fence, queue");
        await ExecuteAsync("CHECKPOINT");
        Run.Check(await ScalarAsync<string>("SHOW fsync") == "on", "PostgreSQL does not flush.");
        if (Line.Work == Work.IndexPage)
        {
            string plan = await ScalarAsync<string>($"EXPLAIN (FORMAT JSON) {PageQuery}", Text("0"));
            Run.Check(
                plan.Contains("by_customer", StringComparison.Ordinal)
                    && !plan.Contains("Sort", StringComparison.Ordinal),
                $"PostgreSQL does not read a page in the order of its index: {plan}");
        }
    }

    public override ValueTask DisposeAsync() => _source.DisposeAsync();

    protected override async Task<bool> AddAsync(string id, Order order) => 1 == await ExecuteAsync(
        "WITH added AS (INSERT INTO orders VALUES ($1, $2)) INSERT INTO events (body) VALUES ($2)",
        Text(id), Json(order));

    protected override async Task<Account?> GetAsync(string id) =>
        (await ListAsync<Account>("SELECT body FROM accounts WHERE id = $1", Text(id))).SingleOrDefault();

    protected override async Task<int> ReadPageAsync(string customer) =>
        (await ListAsync<Order>(PageQuery, Text(customer))).Count(order => order.Customer == customer);

    // Rows are locked in the order of their ids, which prevents deadlocks.
    protected override Task<bool> TransferAsync(string[] ids) =>
        ChangeAsync([.. ids.Order(StringComparer.Ordinal)], (ids[0], -1), (ids[^1], 1));

    protected override Task<bool> UpdateAsync(string id) => ChangeAsync([id], (id, 0));

    // The write gives the holder a replicated fencing token, as a lock of the store does.
    protected override async Task<bool> LockAsync() => 1 == await ExecuteAsync(
        "WITH held AS (SELECT pg_advisory_xact_lock(1)) UPDATE fence SET token = token + 1 FROM held");

    protected override async Task<bool> EnqueueAsync(Order order) =>
        1 == await ExecuteAsync("INSERT INTO queue (body) VALUES ($1)", Json(order));

    // One statement takes and deletes the rows, and the commit follows the handlers: two round trips and one flush.
    protected override Task HandleAsync(Action<Order> handler, CancellationToken stop) => Task.WhenAll(
        Enumerable.Range(0, Line.Callers / Line.Processes / Line.RowsPerFetch).Select(async _ =>
        {
            await using NpgsqlConnection connection = await _source.OpenConnectionAsync(CancellationToken.None);

            // The statistics of a queue are always out of date, and often say that it is empty.
            await using NpgsqlCommand plan = new("SET enable_seqscan = off; SET enable_bitmapscan = off", connection);
            await plan.ExecuteNonQueryAsync(CancellationToken.None);
            await using NpgsqlCommand take = new(
                "DELETE FROM queue WHERE ctid = ANY (ARRAY (SELECT ctid FROM queue WHERE due <= now() ORDER BY due "
                + $"LIMIT {Line.RowsPerFetch} FOR UPDATE SKIP LOCKED)) RETURNING body", connection);
            while (!stop.IsCancellationRequested)
            {
                await using NpgsqlTransaction held = await connection.BeginTransactionAsync(CancellationToken.None);
                List<Order> messages = await ListAsync<Order>(take);
                messages.ForEach(handler);
                await held.CommitAsync(CancellationToken.None);
                await Task.Delay(messages is [] ? 20 : 0, CancellationToken.None);
            }
        }));

    protected override Task<bool> HasMessagesAsync() =>
        ScalarAsync<bool>("SELECT coalesce(min(due) <= now(), false) FROM queue");

    protected override Task<long> CountOrdersAsync() => ScalarAsync<long>("SELECT count(*) FROM orders");

    protected override Task<long> CountEventsAsync() => ScalarAsync<long>("SELECT count(*) FROM events");

    protected override async Task<IReadOnlyList<Account>> ListAccountsAsync() =>
        await ListAsync<Account>("SELECT body FROM accounts");

    private static NpgsqlParameter<string> Text(string value) => new() { TypedValue = value };

    private static NpgsqlParameter<byte[]> Json<T>(T value) =>
        new() { TypedValue = Serialize(value), NpgsqlDbType = NpgsqlDbType.Jsonb };

    private static async Task<List<T>> ListAsync<T>(NpgsqlCommand command)
    {
        List<T> values = [];
        await using NpgsqlDataReader rows = await command.ExecuteReaderAsync();
        while (await rows.ReadAsync())
        {
            values.Add(JsonSerializer.Deserialize<T>(rows.GetFieldValue<byte[]>(0), JsonSerializerOptions.Web)!);
        }

        return values;
    }

    /// <summary>Sends BEGIN with the first read, and COMMIT with the writes: one round trip more than reads.</summary>
    private async Task<bool> ChangeAsync(string[] reads, params (string Id, int Amount)[] writes)
    {
        await using NpgsqlConnection connection = await _source.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        Dictionary<string, Account> accounts = [];
        foreach (string id in reads)
        {
            await using NpgsqlCommand read = new("SELECT body FROM accounts WHERE id = $1 FOR UPDATE", connection);
            read.Parameters.Add(Text(id));
            accounts[id] = (await ListAsync<Account>(read))[0];
        }

        await using NpgsqlBatch batch = new(connection);
        foreach ((string id, int amount) in writes)
        {
            batch.BatchCommands.Add(new("UPDATE accounts SET body = $1 WHERE id = $2")
            {
                Parameters = { Json(accounts[id].Plus(amount)), Text(id) },
            });
        }

        batch.BatchCommands.Add(new("COMMIT"));
        return await batch.ExecuteNonQueryAsync() == writes.Length;
    }

    private async Task CopyAsync<T>(string table, int count, Func<int, (string Id, T Value)> row)
    {
        await using NpgsqlConnection connection = await _source.OpenConnectionAsync();
        await using NpgsqlBinaryImporter copy =
            await connection.BeginBinaryImportAsync($"COPY {table} FROM STDIN (FORMAT BINARY)");
        foreach ((string id, T value) in Enumerable.Range(0, count).Select(row))
        {
            await copy.StartRowAsync();
            await copy.WriteAsync(id, NpgsqlDbType.Text);
            await copy.WriteAsync(Serialize(value), NpgsqlDbType.Jsonb);
        }

        await copy.CompleteAsync();
    }

    private async Task<int> ExecuteAsync(string sql, params NpgsqlParameter[] parameters)
    {
        await using NpgsqlCommand command = Command(sql, parameters);
        return await command.ExecuteNonQueryAsync();
    }

    private async Task<T> ScalarAsync<T>(string sql, params NpgsqlParameter[] parameters)
    {
        await using NpgsqlCommand command = Command(sql, parameters);
        return (T)(await command.ExecuteScalarAsync())!;
    }

    private async Task<List<T>> ListAsync<T>(string sql, params NpgsqlParameter[] parameters)
    {
        await using NpgsqlCommand command = Command(sql, parameters);
        return await ListAsync<T>(command);
    }

    private NpgsqlCommand Command(string sql, NpgsqlParameter[] parameters)
    {
        NpgsqlCommand command = _source.CreateCommand(sql);
        command.Parameters.AddRange(parameters);
        return command;
    }
}
