using Microsoft.Data.Sqlite;
using Replication.Federation.Sqlite;
using Replication.Testing.Conformance;

namespace Replication.Federation.Tests.Databases;

public sealed class SqliteSourceTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("sqlite-source-");
    private readonly SqliteConnection _writer;

    public SqliteSourceTests()
    {
        _writer = new($"Data Source={Path.Combine(_directory.FullName, "test.db")};Pooling=false");
        _writer.Open();
        using SqliteCommand command = new("PRAGMA synchronous = OFF", _writer);
        command.ExecuteNonQuery();
    }

    [Fact]
    public async Task Text_keys_conform_under_a_collation_that_ignores_case()
    {
        FederatedSourceSuite suite = new(async () =>
        {
            await ExecuteAsync("DROP TABLE IF EXISTS items; CREATE TABLE items (k TEXT COLLATE NOCASE, v TEXT)");
            return new SourceUnderTest(Source(), write: WriteAsync, fail: () => ExecuteAsync("DROP TABLE items"));
        });
        await suite.RunAllAsync();
    }

    [Theory]
    [InlineData("INTEGER", SqlKeyType.Integer, "9 10 -1 -2 -3 -10 0 -9223372036854775808 9223372036854775807")]
    [InlineData("STRING", SqlKeyType.Text, "1x 5x 9x a")] // This type has numeric affinity.
    [InlineData("UUID", SqlKeyType.Uuid, "00000000-0000-0000-0000-000000000000 FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF "
        + "a0000001-0000-4000-8000-00000000000b B1000000-0000-4000-8000-00000000000A")]
    public Task Other_key_columns_conform(string column, SqlKeyType type, string keys)
    {
        Dictionary<string, string> stored = keys.Split(' ').ToDictionary(key => key.ToLowerInvariant());
        return new FederatedSourceSuite(
            async () =>
            {
                await ExecuteAsync($"DROP TABLE IF EXISTS items; CREATE TABLE items (k {column} PRIMARY KEY, v)");
                return new(Source(type), (k, v) => WriteAsync(stored[k], v), () => ExecuteAsync("DROP TABLE items"));
            },
            stored.Keys).RunAllAsync();
    }

    [Fact]
    public async Task Values_keep_their_content_and_NULL_is_absent()
    {
        await ExecuteAsync("""
            CREATE TABLE items (k, v);
            INSERT INTO items VALUES ('a', NULL), ('b', 7), ('c', 1.5), ('d', x'4100'), ('e', 'é"'), (NULL, 1), ('', 1);
            CREATE VIEW "a ""view"" of it" AS SELECT * FROM items
            """);
        Assert.False((await Source().GetAsync("a")).Found);
        Assert.Equal(["7", "1.5", "A\0", "é\""], await ValuesAsync(Source()));
        Assert.Equal(
            """{"k":"a","v":null}{"k":"b","v":7}{"k":"c","v":1.5}{"k":"d","v":"QQA="}{"k":"e","v":"é\""}""",
            string.Concat(await ValuesAsync(Source(table: "a \"view\" of it", value: null))));
    }

    [Theory]
    [InlineData("CREATE TABLE other (k, v)", "no such table")]
    [InlineData("CREATE TABLE items (id, v)", "no such column")]
    [InlineData("CREATE TABLE items AS SELECT '1' AS k, 1 AS v UNION SELECT '1', 2", "must be unique")]
    [InlineData("PRAGMA encoding = 'UTF-16le'; CREATE TABLE items (k, v)", "UTF-16le")]
    [InlineData("PRAGMA encoding = 'UTF-16be'; CREATE TABLE items AS SELECT '1' AS k, 1 AS v", "UTF-16be")]
    public async Task A_wrong_mapping_is_an_error(string setup, string message)
    {
        await ExecuteAsync(setup);
        Assert.Contains(message, await ErrorAsync(Source().GetAsync("1")));
        Assert.Contains(message, await ErrorAsync(Source().ScanPageAsync(default, default, 1)));
    }

    [Theory]
    [InlineData(SqlKeyType.Text, "1")]
    [InlineData(SqlKeyType.Text, "'2'), (x'31'")]
    [InlineData(SqlKeyType.Integer, "1), (2.5), (3")]
    [InlineData(SqlKeyType.Integer, "1), (9.5), (10")]
    [InlineData(SqlKeyType.Integer, "-1), (-0.5), (1")]
    [InlineData(SqlKeyType.Integer, "-100), (-99.5), (1")]
    [InlineData(SqlKeyType.Integer, "1), (18446744073709551615")]
    [InlineData(SqlKeyType.Uuid, "'00000000-0000-0000-0000-000000000000'), ('1000000a-0000-0000-0000-00000000000A'), "
        + "('ffffffff-0000-0000-0000-000000000000'")]
    public async Task A_key_of_another_type_is_never_left_out_silently(SqlKeyType type, string keys)
    {
        await ExecuteAsync($"CREATE TABLE items (k PRIMARY KEY, v DEFAULT 1); INSERT INTO items (k) VALUES ({keys})");
        Assert.Contains("KeyType", Assert.Single(await Source(type).CheckAsync()));
        foreach (int limit in (int[])[1, 100])
        {
            await Assert.ThrowsAsync<NotSupportedException>(() => KeysAsync(Source(type), limit));
        }
    }

    [Fact]
    public async Task Every_affinity_and_collation_lists_text_keys_in_byte_order()
    {
        string[] keys = [" x", "1x", "5 x", "A", "B", "a", "a\0b", "a ", "b", "é", "\uFFFD", "\U0001F600"];
        foreach (string affinity in (string[])["TEXT", "NUMERIC", "INTEGER", "REAL", "BLOB", ""])
        {
            foreach (string collation in (string[])["BINARY", "NOCASE", "RTRIM"])
            {
                await ExecuteAsync($"DROP TABLE IF EXISTS items; CREATE TABLE items (k {affinity} COLLATE {collation}, "
                    + "v); CREATE INDEX by_key ON items (k)");
                foreach (string key in keys)
                {
                    await WriteAsync(key, key);
                }

                Assert.Equal(keys, await KeysAsync(Source(), 5));
                Assert.Equal(keys, await Task.WhenAll(keys.Select(key => Source().GetStringAsync(key))));
                Assert.Equal(keys[2..], (await Source().ScanPageAsync("5"u8.ToArray(), default, 99)).Items
                    .Select(item => item.KeyAsString()));
            }
        }
    }

    [Fact]
    public async Task Values_are_not_rounded_or_repaired_and_rows_without_a_key_are_reported()
    {
        await ExecuteAsync("""
            CREATE TABLE items (k TEXT PRIMARY KEY, v);
            INSERT INTO items VALUES ('a', 0.1 + 0.2), ('b', 2.0), ('c', CAST(x'e9' AS TEXT)), (NULL, 1)
            """);
        Assert.Equal("0.30000000000000004", await Source().GetStringAsync("a"));
        Assert.Equal("2.0", await Source().GetStringAsync("b"));
        Assert.Equal([0xE9], (await Source().GetAsync("c")).Value.ToArray());
        await Assert.ThrowsAsync<NotSupportedException>(() => Source(value: null).GetStringAsync("c"));
        Assert.Contains("NULL or empty", Assert.Single(await Source().CheckAsync()));
    }

    [Theory]
    [InlineData("SELECT a AS k, b AS v FROM base", SqlKeyType.Text, null)]
    [InlineData("SELECT a AS k, b AS v FROM base", SqlKeyType.Integer, null)]
    [InlineData("SELECT a AS k, count(*) AS v FROM base GROUP BY a", SqlKeyType.Text, null)]
    [InlineData("SELECT a || '/' || b AS k, b AS v FROM base", SqlKeyType.Text, "base (a || '/' || b)")]
    [InlineData("SELECT id AS k, b AS v FROM other JOIN base ON a = id", SqlKeyType.Text, "base (a)")]
    public async Task Advice_for_a_view_ends_the_warning(string view, SqlKeyType type, string? index)
    {
        await ExecuteAsync("CREATE TABLE base (a, b); CREATE INDEX base_a_key ON base (b); "
            + $"CREATE TABLE other (id PRIMARY KEY); CREATE VIEW items AS {view}");
        string problem = (await Source(type).CheckAsync())[0];
        Assert.Equal(index is null, problem.Contains("CREATE INDEX"));

        await ExecuteAsync(index is null ? problem.Split(": ")[1] : $"CREATE INDEX advised ON {index}");

        Assert.Empty(await Source(type).CheckAsync());
    }

    [Fact]
    public async Task A_missing_file_is_an_error_and_is_not_created()
    {
        string path = Path.Combine(_directory.FullName, "missing.db");
        Assert.Contains("KeyColumn",
            Assert.Throws<ArgumentException>(() => new SqliteSource(new() { Path = path, Table = "t" })).Message);
        await using SqliteSource source = new(new() { Path = path, Table = "t", KeyColumn = "k" });
        Exception error = await Assert.ThrowsAsync<ReplicationException>(() => source.GetStringAsync("a"));
        Assert.DoesNotContain(path, error.Message);
        Assert.Contains(path, error.InnerException!.Message);
        Assert.False(File.Exists(path));
    }

    [Fact]
    public async Task Large_values_end_a_page_early()
    {
        await ExecuteAsync("CREATE VIEW items AS SELECT 'a' AS k, zeroblob(2500000) AS v UNION ALL SELECT 'b', 1");
        Assert.True(await Source().ScanPageAsync(default, default, 10) is { Items.Count: 1, HasMore: true });
        Assert.Equal(2, (await Source().ReadRangeAsync(new(default) { KeysOnly = true })).Count);
    }

    [Fact]
    public async Task Cancellation_interrupts_a_long_query_and_frees_its_thread()
    {
        await ExecuteAsync("CREATE VIEW items AS WITH RECURSIVE n(i) AS "
            + "(SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000000000) SELECT 'k' || i AS k, i AS v FROM n");
        await using SqliteSource source = Source();
        for (int i = 0; i < 10; i++)
        {
            using CancellationTokenSource soon = new(10);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                () => source.GetAsync("a", default, soon.Token).AsTask());
        }

        await ExecuteAsync("DROP VIEW items; CREATE TABLE items AS SELECT 'a' AS k, 1 AS v");
        Assert.Equal("1", await source.GetStringAsync("a"));
    }

    [Fact]
    public async Task Endless_scans_leave_threads_for_gets()
    {
        await ExecuteAsync("""
            CREATE TABLE sizes (k TEXT PRIMARY KEY, n); INSERT INTO sizes VALUES ('a', 1), ('b', 100000000000);
            CREATE VIEW items AS SELECT k, (WITH RECURSIVE c(i) AS
            (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < n) SELECT max(i) FROM c) AS v FROM sizes
            """);
        await using SqliteSource source = Source();
        using CancellationTokenSource cancel = new(TimeSpan.FromSeconds(30));
        Task scans = Task.WhenAll(Enumerable.Range(0, 10)
            .Select(_ => source.ScanPageAsync(default, default, 9, default, cancel.Token).AsTask()));

        Assert.True((await source.GetAsync("a", default, cancel.Token)).Found);

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => scans);
    }

    [Theory]
    [InlineData("TEXT COLLATE NOCASE PRIMARY KEY", SqlKeyType.Text, "Every page")]
    [InlineData("TEXT PRIMARY KEY", SqlKeyType.Uuid, "Every page")]
    [InlineData("TEXT", SqlKeyType.Text, "Every get")]
    [InlineData("INT", SqlKeyType.Integer, "Every get")]
    public async Task A_check_names_an_index_that_helps_or_the_key_type(string column, SqlKeyType type, string message)
    {
        await ExecuteAsync($"CREATE TABLE items (k {column}, v)");
        string problem = (await Source(type).CheckAsync())[0];
        Assert.StartsWith(message, problem);

        await ExecuteAsync(problem.Split(": ")[1]);
        Assert.Empty(await Source(type).CheckAsync());

        await ExecuteAsync("INSERT INTO items VALUES (x'00', 1)");
        Assert.Contains("KeyType", Assert.Single(await Source(type).CheckAsync()));
    }

    public void Dispose()
    {
        _writer.Dispose();
        _directory.Delete(recursive: true);
    }

    private static async Task<string> ErrorAsync<T>(ValueTask<T> read) =>
        (await Assert.ThrowsAsync<ReplicationException>(read.AsTask)).Message;

    private static async Task<IEnumerable<string>> ValuesAsync(SqliteSource source) =>
        (await source.ScanPageAsync(default, default, 100)).Items.Select(item => item.ValueAsString());

    private static async Task<List<string>> KeysAsync(SqliteSource source, int limit)
    {
        List<string> keys = [];
        for (KeyValuePage? page = null; page is not { HasMore: false };)
        {
            page = await source.ScanPageAsync(page?.NextFrom ?? default, default, limit);
            keys.AddRange(page.Items.Select(item => item.KeyAsString()));
        }

        return keys;
    }

    private SqliteSource Source(SqlKeyType type = default, string table = "items", string? value = "v") =>
        new(new() { Path = _writer.DataSource, Table = table, KeyColumn = "k", KeyType = type, ValueColumn = value });

    private Task WriteAsync(string key, string? value) =>
        ExecuteAsync("DELETE FROM items WHERE k = $k COLLATE BINARY; INSERT INTO items VALUES ($k, $v)", key, value);

    private async Task ExecuteAsync(string sql, string key = "", object? value = null)
    {
        using SqliteCommand command = new(sql, _writer);
        command.Parameters.AddWithValue("$k", key);
        command.Parameters.AddWithValue("$v", value ?? DBNull.Value);
        await command.ExecuteNonQueryAsync();
    }
}
