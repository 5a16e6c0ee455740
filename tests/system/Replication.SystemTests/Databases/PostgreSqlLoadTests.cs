using Npgsql;
using Replication.Federation;
using Replication.Federation.PostgreSql;

namespace Replication.SystemTests.Databases;

/// <summary>How many connections and how much work a source takes from the server.</summary>
[Collection(nameof(PostgreSqlServer))]
public sealed class PostgreSqlLoadTests(PostgreSqlServer server) : IAsyncLifetime
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly List<PostgreSqlSource> _sources = [];

    public async ValueTask InitializeAsync() => await server.ExecuteAsync("""
        DROP SCHEMA IF EXISTS load CASCADE; CREATE SCHEMA load; CREATE SEQUENCE load.calls;
        CREATE TABLE load.keys AS SELECT n::text AS k FROM generate_series(1, 1000) AS n;
        CREATE VIEW load.slow AS SELECT '1'::text AS k, pg_sleep(0.02)::text AS v
        """);

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_sources.Select(source => source.DisposeAsync().AsTask()));

    [Theory]
    [InlineData(1, "", 20)]
    [InlineData(10, "", 40)]
    [InlineData(1, "MaxPoolSize=3", 3)]
    public async Task Thirty_sources_share_a_bounded_number_of_connections(int pools, string settings, long most)
    {
        string name = Guid.NewGuid().ToString("N");
        PostgreSqlSource[] sources =
            [.. Enumerable.Range(0, 30).Select(i => Source("slow", $"Application Name={name}{i % pools};{settings}"))];

        await Task.WhenAll(Enumerable.Range(0, 150).Select(i => sources[i / 5].GetStringAsync("1")));
        Assert.InRange(await CountAsync(), 1, most);

        await sources[0].DisposeAsync();
        Assert.NotNull(await sources[10].GetStringAsync("1"));
        await DisposeAsync();
        await Wait.UntilAsync(async () => await CountAsync() == 0);

        async Task<long> CountAsync() => (long)(await server.ExecuteAsync(
            "SELECT count(*) FROM pg_stat_activity WHERE starts_with(application_name, @k)", name))!;
    }

    [Fact]
    public async Task Neither_a_locked_table_nor_hung_scans_take_the_connections_of_other_gets()
    {
        await server.ExecuteAsync(
            "CREATE VIEW load.hung AS SELECT k, pg_sleep(k::int)::text FROM (VALUES ('0'), ('200')) AS r (k)");
        PostgreSqlSource locked = Source("keys", "Maximum Pool Size=4"), hung = Source("hung", "MaxPoolSize=4");
        await using NpgsqlConnection migration = new(server.ConnectionString);
        await migration.OpenAsync();
        await using NpgsqlCommand command = new("BEGIN; LOCK load.keys", migration);
        await command.ExecuteNonQueryAsync();
        using CancellationTokenSource cancel = new(Patience);
        Task blocked = Task.WhenAll(Enumerable.Range(0, 8).SelectMany(_ => (Task[])
        [
            locked.GetAsync("1", default, cancel.Token).AsTask(),
            hung.ScanPageAsync(default, default, 9, default, cancel.Token).AsTask(),
        ]));

        Assert.True((await hung.GetAsync("0", default, cancel.Token)).Found);

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => blocked);
        await migration.CloseAsync();
        Assert.NotNull(await locked.GetStringAsync("1").WaitAsync(Patience));
    }

    [Fact]
    public async Task Only_the_rows_of_the_page_are_encoded_and_none_for_keys_only()
    {
        await CreateCountedTableAsync(valueBytes: 1);
        PostgreSqlSource source = Source("counted");

        Assert.Equal(1000, (await source.ReadRangeAsync(new(KeyRange.All) { KeysOnly = true })).Count);
        Assert.Equal(10, (await source.ScanPageAsync(default, default, 10)).Count);
        Assert.Equal(11, await EncodedAsync());
    }

    [Fact]
    public async Task Large_rows_beyond_the_page_are_not_all_fetched()
    {
        await CreateCountedTableAsync(valueBytes: 900_000);
        PostgreSqlSource source = Source("counted");

        Assert.True(await source.ReadRangeAsync(new(KeyRange.All)) is { Count: 2, HasMore: true });
        long first = await EncodedAsync();
        Assert.InRange(first, 3, 999);
        Assert.True(await source.ReadRangeAsync(new(KeyRange.All)) is { Count: 2, HasMore: true });
        Assert.Equal(first + 3, await EncodedAsync());
    }

    [Theory]
    [InlineData("text PRIMARY KEY", SqlKeyType.Text, "Every page")]
    [InlineData("char(9) PRIMARY KEY", SqlKeyType.Text, "Every get")]
    [InlineData("int", SqlKeyType.Integer, "Every get")]
    [InlineData("uuid", SqlKeyType.Uuid, "Every get")]
    [InlineData("serial PRIMARY KEY", SqlKeyType.Text, "Set KeyType to Integer")]
    [InlineData("uuid PRIMARY KEY", SqlKeyType.Text, "Set KeyType to Uuid")]
    [InlineData("varchar(9) PRIMARY KEY", SqlKeyType.Integer, "Set KeyType to Text")]
    public async Task A_check_names_the_key_type_or_an_index_that_helps(string column, SqlKeyType type, string message)
    {
        await server.ExecuteAsync($"CREATE TABLE load.t (k {column}); ANALYZE load.t");
        PostgreSqlSource source = Source("t", type: type);

        string problem = Assert.Single(await source.CheckAsync());

        Assert.Contains(message, problem);
        if (message.StartsWith("Every", StringComparison.Ordinal))
        {
            await server.ExecuteAsync(problem.Split(": ")[1]);
            Assert.Empty(await source.CheckAsync());
        }
    }

    // With few tenants, PostgreSQL 18 plans a skip scan.
    [Theory]
    [InlineData("bigint", SqlKeyType.Integer, "n", 3)]
    [InlineData("bigint", SqlKeyType.Integer, "n", 1000)]
    [InlineData("numeric(20)", SqlKeyType.Integer, "n", 3)]
    [InlineData("date", SqlKeyType.Text, "current_date + n", 3)]
    [InlineData("text", SqlKeyType.Text, "n", 3)]
    [InlineData("uuid", SqlKeyType.Uuid, "md5(n::text)::uuid", 3)]
    public async Task An_index_that_starts_with_another_column_serves_only_a_view_that_fixes_it(
        string column, SqlKeyType type, string key, int tenants)
    {
        await server.ExecuteAsync($"""
            CREATE TABLE load.t (tenant int, k {(column is "text" ? "text COLLATE \"C\"" : column)}, v text,
                PRIMARY KEY (tenant, k));
            INSERT INTO load.t SELECT n % {tenants}, {key} FROM generate_series(1, 1000) AS n; ANALYZE load.t;
            CREATE VIEW load.one AS SELECT * FROM load.t WHERE tenant = 1;
            CREATE VIEW load.most AS SELECT * FROM load.t WHERE tenant > 0
            """);
        PostgreSqlSource source = Source("t", type: type), most = Source("most", type: type);

        string problem = Assert.Single(await source.CheckAsync());

        Assert.StartsWith("Every get", problem);
        Assert.StartsWith("Every get", Assert.Single(await most.CheckAsync()));
        Assert.Empty(await Source("one", type: type).CheckAsync());
        await server.ExecuteAsync(problem.Split(": ")[1]);
        Assert.Empty(await source.CheckAsync());
        Assert.Empty(await most.CheckAsync());
    }

    [Theory]
    [InlineData(true, "CREATE INDEX ON load.u (tenant); CREATE VIEW load.t AS SELECT * FROM load.u WHERE tenant = 1")]
    [InlineData(true, "CREATE INDEX ON load.u (tenant, k); CREATE TABLE load.t (tenant int, k int PRIMARY KEY); "
        + "ALTER TABLE load.u ALTER k SET NOT NULL, INHERIT load.t")]
    [InlineData(false, "CREATE INDEX ON load.u (k, tenant); ALTER TABLE load.u RENAME TO t")]
    [InlineData(false, "CREATE INDEX ON load.u (k); CREATE VIEW load.t AS "
        + "SELECT k, latest FROM load.u, LATERAL (SELECT tenant FROM load.u o WHERE o.k = u.k + 1 "
        + "ORDER BY tenant LIMIT 1) AS l (latest)")]
    public async Task A_check_needs_the_key_in_an_index_of_every_table_that_supplies_it(bool warns, string setup)
    {
        await server.ExecuteAsync($"CREATE TABLE load.u (tenant int, k int); {setup}");

        Assert.Equal(warns ? 1 : 0, (await Source("t", type: SqlKeyType.Integer).CheckAsync()).Count);
    }

    // row_to_json calls a type's cast to json, which counts the rows.
    private Task<object?> CreateCountedTableAsync(int valueBytes) => server.ExecuteAsync($"""
        CREATE TYPE load.counter AS ENUM ('x');
        CREATE FUNCTION load.encode(load.counter) RETURNS json LANGUAGE sql AS
        $$ SELECT to_json(repeat('x', {valueBytes}) || nextval('load.calls')) $$;
        CREATE CAST (load.counter AS json) WITH FUNCTION load.encode;
        CREATE TABLE load.counted AS SELECT k, 'x'::load.counter AS v FROM load.keys
        """);

    private async Task<long> EncodedAsync() => (long)(await server.ExecuteAsync("SELECT last_value FROM load.calls"))!;

    private PostgreSqlSource Source(string table, string settings = "", SqlKeyType type = default)
    {
        _sources.Add(new(new()
        {
            ConnectionString = $"{server.ConnectionString};{settings}",
            Schema = "load",
            Table = table,
            KeyColumn = "k",
            KeyType = type,
        }));
        return _sources[^1];
    }
}
