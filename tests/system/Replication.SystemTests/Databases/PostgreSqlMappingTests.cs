using System.Text;
using Replication.Federation;
using Replication.Federation.PostgreSql;

namespace Replication.SystemTests.Databases;

/// <summary>No row is lost or changed silently, whatever the key's type, the encoding or the table's kind.</summary>
[Collection(nameof(PostgreSqlServer))]
public sealed class PostgreSqlMappingTests(PostgreSqlServer server) : IAsyncLifetime
{
    private const string Wide = "99999999999999999999999999999999999999";

    private readonly List<PostgreSqlSource> _sources = [];

    public async ValueTask InitializeAsync() => await server.ExecuteAsync("""
        DROP SCHEMA IF EXISTS map CASCADE; DROP ROLE IF EXISTS tenant; CREATE SCHEMA map;
        CREATE ROLE tenant LOGIN; GRANT USAGE ON SCHEMA map TO tenant;
        ALTER DEFAULT PRIVILEGES IN SCHEMA map GRANT SELECT ON TABLES TO tenant;
        CREATE DOMAIN map.hash AS numeric(20, 0); CREATE TYPE map.size AS ENUM ('small', 'large')
        """);

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_sources.Select(source => source.DisposeAsync().AsTask()));

    [Theory]
    [InlineData("smallint", SqlKeyType.Integer, "-32768|-1|0|9|10|32767")]
    [InlineData("int", SqlKeyType.Integer, "-2147483648|-20|-3|0|9|10|2147483647")]
    [InlineData("oid", SqlKeyType.Integer, "0|9|10|4294967295")]
    [InlineData("numeric(20,0)", SqlKeyType.Integer, "-5|0|9|9223372036854775808|18446744073709551615|NaN")]
    [InlineData("map.hash", SqlKeyType.Integer, "2|18446744073709551615")]
    [InlineData("numeric(38)", SqlKeyType.Integer, $"-{Wide}|1|{Wide}")]
    [InlineData("numeric(10,2)", SqlKeyType.Integer, "-0.50|0.50|1.00|9.50|10.00")]
    [InlineData("numeric(10,2)", SqlKeyType.Text, "0.50|9.50|10.00")]
    [InlineData("numeric", SqlKeyType.Integer, $"1|1.50|9{Wide}|Infinity|-Infinity|NaN")]
    [InlineData("float8", SqlKeyType.Integer, "1|0.1|1e+100|-2|NaN")]
    [InlineData("real", SqlKeyType.Integer, "1|0.1|16")]
    [InlineData("date", SqlKeyType.Text, "0001-01-01|2024-02-29|9999-12-31|12000-01-01|0044-03-15 BC|infinity")]
    [InlineData("char(4)", SqlKeyType.Text, "a|a b|B|é")]
    [InlineData("name", SqlKeyType.Text, "a|B|é")]
    [InlineData("bytea", SqlKeyType.Text, @"\x|\x00|\xff")]
    [InlineData("boolean", SqlKeyType.Text, "true|false")]
    [InlineData("inet", SqlKeyType.Text, "127.0.0.9/32|127.0.0.10/32")]
    [InlineData("timestamp", SqlKeyType.Text, "2024-02-29 10:00:00|2024-02-29 10:00:00.5|infinity")]
    [InlineData("map.size", SqlKeyType.Text, "small|large")]
    public async Task Every_row_is_listed_once_and_found_by_its_key(string type, SqlKeyType keyType, string list)
    {
        string[] keys = [.. list.Split('|').Order(StringComparer.Ordinal)];
        await server.ExecuteAsync(
            $"CREATE TABLE map.t (k {type} PRIMARY KEY, v text); "
                + $"INSERT INTO map.t SELECT v::{type}, v FROM unnest(@v) AS v",
            value: keys);
        PostgreSqlSource source = Source(keyType);

        Assert.Equal(keys, await KeysAsync(source, limit: 1));
        for (int i = 0; i < keys.Length; i++)
        {
            Assert.Equal(keys[i], await source.GetStringAsync(keys[i]));
            Assert.Equal(keys[..i], await KeysAsync(source, to: keys[i]));
        }

        foreach (string absent in (string[])["01", "1.0", "+1", "-7", "x", "2023-02-29", $"77{Wide}", "é\0"])
        {
            Assert.Null(await source.GetStringAsync(absent));
        }

        if (await source.CheckAsync() is [var advice] && !advice.Contains("cannot index"))
        {
            await server.ExecuteAsync(advice[advice.IndexOf("CREATE INDEX", StringComparison.Ordinal)..]);
            Assert.Empty(await source.CheckAsync());
        }
    }

    [Fact]
    public async Task Pages_of_integers_miss_no_key_where_their_density_changes()
    {
        Random random = new(1);
        long[] numbers =
        [
            .. Enumerable.Range(-50, 400).Select(n => (long)n)
                .Union(Enumerable.Range(0, 300).Select(_ => random.NextInt64() >> random.Next(60))),
        ];
        await server.ExecuteAsync(
            "CREATE TABLE map.t (k bigint PRIMARY KEY, v text); INSERT INTO map.t SELECT unnest(@v), ''", "", numbers);

        Assert.Equal(
            numbers.Select(n => FormattableString.Invariant($"{n}")).Order(StringComparer.Ordinal),
            await KeysAsync(Source(SqlKeyType.Integer), limit: 17));
    }

    [Theory]
    [InlineData("LATIN1", "é", "")]
    [InlineData("WIN1251", "ж", "")]
    [InlineData("EUC_JP", "日", "")]
    [InlineData("SQL_ASCII", "é", "")]
    [InlineData("UTF8", "é", "Client Encoding=LATIN1;Encoding=iso-8859-1")]
    public async Task Keys_and_values_arrive_as_UTF8_or_the_read_fails(string encoding, string text, string client)
    {
        string database = encoding.ToLowerInvariant();
        await server.ExecuteAsync(
            $"CREATE DATABASE {database} ENCODING '{encoding}' LOCALE_PROVIDER libc TEMPLATE template0");
        await server.ExecuteAsync(
            "CREATE SCHEMA map; CREATE TABLE map.t AS SELECT @k AS k, @k AS v; "
                + "CREATE TABLE map.n AS SELECT 1::numeric AS k, @k AS v",
            text, database: database);
        string settings = $"Database={database};{client}";
        PostgreSqlSource texts = Source(settings: settings), numbers = Source(SqlKeyType.Integer, "n", settings);

        Assert.Equal(text, await texts.GetStringAsync(text));
        Assert.Equal([text], await numbers.ValuesAsync());
        Assert.Equal(["1"], await KeysAsync(numbers, to: "😀"));
        if (client is "")
        {
            Assert.Null(await texts.GetStringAsync("😀"));
        }

        if (encoding is "UTF8" or "SQL_ASCII")
        {
            Assert.Equal([text], await KeysAsync(texts));
        }
        else
        {
            Assert.Contains(encoding, await texts.ScanErrorAsync<NotSupportedException>());
            Assert.Contains(await texts.CheckAsync(), problem => problem.Contains(encoding));
        }

        if (encoding is "SQL_ASCII")
        {
            await server.ExecuteAsync(@"INSERT INTO map.t VALUES (E'\xff', '')", database: database);
            Assert.Contains("22021", await texts.ScanErrorAsync<ReplicationException>());
        }
    }

    [Theory]
    [InlineData("t", "", true)]
    [InlineData("t", "CREATE POLICY p ON map.t TO tenant USING (true)", false)]
    [InlineData("t", "CREATE POLICY p ON map.t USING (true); "
        + "CREATE POLICY q ON map.t AS RESTRICTIVE USING (k = 2)", true)]
    [InlineData("t", "ALTER ROLE tenant BYPASSRLS", false)]
    [InlineData("w", "CREATE VIEW map.w AS TABLE map.t", false)]
    [InlineData("w", "CREATE VIEW map.w WITH (security_invoker) AS TABLE map.t", true)]
    [InlineData("w", "CREATE VIEW map.w AS TABLE map.t; ALTER VIEW map.w OWNER TO tenant", true)]
    public async Task Rows_that_row_level_security_hides_are_reported(string table, string setup, bool hides)
    {
        await server.ExecuteAsync($"""
            CREATE TABLE map.t (k int PRIMARY KEY, v text); INSERT INTO map.t VALUES (1, 'a');
            ALTER TABLE map.t ENABLE ROW LEVEL SECURITY; {setup}
            """);
        PostgreSqlSource source = Source(SqlKeyType.Integer, table, "Username=tenant");
        await using FederatedReader reader = SourceChecks.Mount(source);

        FederatedPage page = await reader.ScanPageAsync(new(KeyRange.All));
        FederatedValue value = await reader.GetAsync("db/1");

        Assert.Equal((hides ? 0 : 1, !hides), (page.Items.Count, value.Found));
        Assert.All(page.Coverage.Concat(value.Coverage), entry =>
            Assert.Equal(hides ? CoverageStatus.Filtered : CoverageStatus.Ok, entry.Status));
        Assert.Equal(hides, (await source.CheckAsync()).Any(problem => problem.Contains("Row-level security")));
    }

    [Fact]
    public async Task Reads_follow_a_migration()
    {
        await server.ExecuteAsync("CREATE TABLE map.t (k int PRIMARY KEY, v text); INSERT INTO map.t VALUES (1, '7')");
        PostgreSqlSource source = Source(SqlKeyType.Integer, settings: "Username=tenant");
        Assert.Equal("7", await source.GetStringAsync("1"));

        await server.ExecuteAsync("ALTER TABLE map.t ALTER v TYPE int USING v::int");
        Assert.Equal("7", await source.GetStringAsync("1"));
        await server.ExecuteAsync("ALTER TABLE map.t ALTER k TYPE numeric; INSERT INTO map.t VALUES (9.5, 8)");
        Assert.Equal(["1", "9.5"], await KeysAsync(source));
        await server.ExecuteAsync("ALTER TABLE map.t ENABLE ROW LEVEL SECURITY");
        Assert.NotNull((await source.GetAsync("1")).Omission);
    }

    [Theory]
    [InlineData("text", SqlKeyType.Text, "''")]
    [InlineData("int", SqlKeyType.Integer, "NULL")]
    public async Task A_check_reports_rows_without_a_key(string type, SqlKeyType keyType, string key)
    {
        await server.ExecuteAsync($"""
            CREATE TABLE map.t (k {type} {(type is "text" ? "COLLATE \"C\"" : "")} UNIQUE, v text);
            INSERT INTO map.t VALUES ({key}, 'a')
            """);
        Assert.Contains("NULL or empty", Assert.Single(await Source(keyType).CheckAsync()));
    }

    [Theory]
    [InlineData("text", SqlKeyType.Text)]
    [InlineData("bigint", SqlKeyType.Integer)]
    [InlineData("date", SqlKeyType.Text)]
    public async Task The_advised_index_of_a_partitioned_table_ends_the_warning(string type, SqlKeyType keyType)
    {
        await server.ExecuteAsync($"""
            CREATE TABLE map.t (k {type}, v text) PARTITION BY HASH (k);
            CREATE TABLE map.even PARTITION OF map.t FOR VALUES WITH (MODULUS 2, REMAINDER 0);
            CREATE TABLE map.odd PARTITION OF map.t FOR VALUES WITH (MODULUS 2, REMAINDER 1)
            """);
        PostgreSqlSource source = Source(keyType);

        await server.ExecuteAsync(Assert.Single(await source.CheckAsync()).Split(": ")[1]);

        Assert.Empty(await source.CheckAsync());
    }

    // PostgreSQL plans each mention of a partitioned table for every partition.
    [Fact]
    public async Task A_page_of_integers_mentions_the_table_once_for_each_sign()
    {
        await server.ExecuteAsync("""
            CREATE TABLE map.n AS SELECT generate_series(-9, 99)::bigint AS k;
            CREATE VIEW map.t AS SELECT k, current_query() AS v FROM map.n
            """);

        string query = (await Source(SqlKeyType.Integer).ValuesAsync()).First();

        Assert.Equal(2, query.AsSpan().Count("\"map\".\"t\""));
    }

    private static async Task<List<string>> KeysAsync(PostgreSqlSource source, int limit = 100, string to = "")
    {
        List<string> keys = [];
        for (bool hasMore = true; hasMore;)
        {
            KeyValuePage page = await source.ScanPageAsync(
                Encoding.UTF8.GetBytes(keys is [.., var last] ? last + "\0" : ""), Encoding.UTF8.GetBytes(to), limit);
            keys.AddRange(page.Items.Select(item => item.KeyAsString()));
            hasMore = page.HasMore;
        }

        return keys;
    }

    private PostgreSqlSource Source(SqlKeyType type = default, string table = "t", string settings = "")
    {
        _sources.Add(new(new()
        {
            ConnectionString = $"{server.ConnectionString};Database=postgres;{settings}",
            Schema = "map",
            Table = table,
            KeyColumn = "k",
            KeyType = type,
            ValueColumn = "v",
        }));
        return _sources[^1];
    }
}
