using System.Text.Json;
using KvProcesses.Processes;
using Replication.Federation;
using Replication.Federation.PostgreSql;
using Replication.Testing.Conformance;

namespace Replication.SystemTests.Databases;

[CollectionDefinition(nameof(PostgreSqlServer))]
public sealed class SharedPostgreSql : ICollectionFixture<PostgreSqlServer>;

[Collection(nameof(PostgreSqlServer))]
public sealed class PostgreSqlSourceTests(PostgreSqlServer server)
{
    [Theory]
    [InlineData("text", "PRIMARY KEY", SqlKeyType.Text, null)]
    [InlineData("varchar(9)", "COLLATE caseless", SqlKeyType.Text, "a A B é")]
    [InlineData("bigint", "UNIQUE", SqlKeyType.Integer, "9 10 -1 -2 -3 0 -9223372036854775808 9223372036854775807")]
    [InlineData("uuid", "PRIMARY KEY", SqlKeyType.Uuid, "00000000-0000-0000-0000-000000000000 "
        + "ffffffff-ffff-ffff-ffff-ffffffffffff a0000001-0000-4000-8000-00000000000b "
        + "010000a0-0000-4000-8000-00000000000a")]
    public async Task Key_columns_conform(string type, string constraint, SqlKeyType keyType, string? keys)
    {
        Assert.Equal(true, await server.ExecuteAsync("SELECT 'a' < 'B'")); // Not the C collation.
        await server.ExecuteAsync("CREATE COLLATION IF NOT EXISTS caseless "
            + "(provider = icu, locale = 'und-u-ks-level2', deterministic = false)");
        await using PostgreSqlSource source = Source(options => options.KeyType = keyType);

        // A deletion leaves a row whose value is NULL.
        string write = $"""DELETE FROM t WHERE k::text = @k COLLATE "C"; INSERT INTO t VALUES (@k::{type}, @v)""";
        await new FederatedSourceSuite(
            async () =>
            {
                await CreateAsync($"(k {type} {constraint}, v text)");
                return new(source, (k, v) => server.ExecuteAsync(write, k, v), () => CreateAsync("(other text)"));
            },
            keys?.Split(' ')).RunAllAsync();
    }

    [Theory]
    [InlineData("blob", "A\0")]
    [InlineData("t", @"é\x")]
    [InlineData("doc", """{"n": 1}""")]
    [InlineData("no \"value\"", null)]
    [InlineData(null, """{"k":"a","blob":"\\x4100","t":"é\\x","doc":{"n": 1},"no \"value\"":null}""")]
    public async Task A_view_maps_one_column_or_the_row(string? column, string? expected)
    {
        await server.ExecuteAsync(""""
            CREATE SCHEMA IF NOT EXISTS "Shop";
            CREATE OR REPLACE VIEW "Shop"."it's; $1" (k, blob, t, doc, "no ""value""") AS
            SELECT k, '\x4100'::bytea, 'é\x'::text, '{"n":1}'::jsonb, NULL::int FROM unnest(ARRAY['a', '', NULL]) AS k
            """");
        await using PostgreSqlSource source =
            Source(options => (options.Schema, options.Table, options.ValueColumn) = ("Shop", "it's; $1", column));
        Assert.Equal(expected, await source.GetStringAsync("a"));
        Assert.Equal(expected, (await source.ValuesAsync()).SingleOrDefault());
    }

    [Fact]
    public async Task A_collection_refuses_a_member_without_a_column()
    {
        await CreateAsync("AS SELECT 'a' AS k, NULL::int AS price");
        await using FederatedReader reader = SourceChecks.Mount(Source(options => options.ValueColumn = null));

        JsonException error =
            await Assert.ThrowsAsync<JsonException>(() => reader.AsCollection<Misnamed>("db/").GetAsync("a"));

        Assert.Contains("no column for Misnamed.Cost. Its columns are 'k', 'price'", error.Message);
        Assert.Equal(new("a", null), (await reader.AsCollection<Priced>("db/").GetAsync("a"))!.Value);
    }

    [Fact]
    public void A_setting_that_the_driver_lacks_is_refused()
    {
        var error = Assert.Throws<ArgumentException>(
            () => Source(options => options.ConnectionString += ";multiplexing=true"));
        Assert.Contains("Multiplexing", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Wrong_mappings_are_errors_that_quote_no_data()
    {
        await CreateAsync("(k, v) AS VALUES ('secret', 1), ('secret', 2); CREATE VIEW w AS SELECT k, k::int v FROM t");
        await server.ExecuteAsync("CREATE DATABASE legacy ENCODING 'WIN1252' TEMPLATE template0");
        await ExpectAsync<ReplicationException>("must be unique", _ => { });
        await ExpectAsync<ReplicationException>("does not exist", options => options.Table = "T");
        await ExpectAsync<ReplicationException>("text >= uuid", options => options.KeyType = SqlKeyType.Uuid);
        await ExpectAsync<ReplicationException>("22P02", options => options.Table = "w");
        await ExpectAsync<NotSupportedException>("WIN1252", options => options.ConnectionString += ";Database=legacy");
        Assert.All(["", "postgres://user:secret@127.0.0.1/db?a=b"], text => Assert.DoesNotContain(
            "secret", Assert.Throws<ArgumentException>(() => Source(o => o.ConnectionString = text)).ToString()));

        async Task ExpectAsync<T>(string message, Action<PostgreSqlSourceOptions> change)
            where T : Exception
        {
            await using PostgreSqlSource source = Source(change);
            string error = await source.ScanErrorAsync<T>();
            Assert.Contains(message, error);
            Assert.DoesNotContain("secret", error);
        }
    }

    [Fact]
    public async Task A_kill_between_pages_or_within_a_query_is_reported_and_the_scan_resumes()
    {
        await CreateAsync("AS SELECT k, k AS v FROM generate_series(1, 500) AS k");
        await using PostgreSqlSource slow = Source(options => options.Table = "slow");
        Task interrupted = await StartSlowScanAsync(slow, default);
        await SourceChecks.KillDuringScanAsync(server, Source(options => options.KeyType = SqlKeyType.Integer));
        await Assert.ThrowsAsync<ReplicationException>(() => interrupted);
    }

    [Fact]
    public async Task Cancellation_does_not_wait_for_a_hung_server_and_ends_the_query_later()
    {
        await using PostgreSqlSource slow = Source(options => options.Table = "slow");
        using CancellationTokenSource cancel = new();
        Task scan = await StartSlowScanAsync(slow, cancel.Token);
        server.Signal(PosixSignals.Stop);
        try
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                () => Task.WhenAll(cancel.CancelAsync(), scan).WaitAsync(TimeSpan.FromSeconds(30)));
        }
        finally
        {
            server.Signal(PosixSignals.Continue);
        }

        await UntilSleepingAsync(0);
    }

    [Fact]
    public async Task A_standby_is_not_linearizable_until_it_is_promoted()
    {
        await CreateAsync("(k, v) AS VALUES ('a', 'old')");
        await using PostgreSqlSource declared = Source(options => options.Standby = true);
        Assert.Equal([ReadLevel.ConsistentPrefix], declared.Capabilities.Levels);
        await SourceChecks.AssertCopyAsync(declared);

        await using PostgreSqlServer standby = new();
        await standby.FollowAsync(server.Port);
        await using PostgreSqlSource detected = Source(options => options.ConnectionString = standby.ConnectionString);
        await SourceChecks.AssertCopyAsync(detected);

        await standby.ExecuteAsync("SELECT pg_promote()");
        Assert.Equal(ReadLevel.Linearizable, (await detected.GetAsync("a")).Level);
        Assert.Contains(ReadLevel.Linearizable, detected.Capabilities.Levels);
    }

    // The query sleeps at its 50th row.
    private async Task<Task> StartSlowScanAsync(PostgreSqlSource source, CancellationToken token)
    {
        await server.ExecuteAsync("""
            CREATE OR REPLACE FUNCTION stall(n int) RETURNS text STABLE COST 10000 LANGUAGE plpgsql AS
            'BEGIN IF n = 150 THEN PERFORM pg_sleep(200); END IF; RETURN repeat(''x'', 9000); END';
            CREATE TABLE IF NOT EXISTS keys (k text COLLATE "C" PRIMARY KEY);
            INSERT INTO keys SELECT generate_series(101, 999) ON CONFLICT DO NOTHING;
            CREATE OR REPLACE VIEW slow AS SELECT k, stall(k::int) AS v FROM keys
            """);
        Task scan = source.ScanPageAsync(default, default, 100, default, token).AsTask();
        await UntilSleepingAsync(1);
        return scan;
    }

    private Task UntilSleepingAsync(long queries) => Wait.UntilAsync(async () => queries.Equals(
        await server.ExecuteAsync("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")));

    private Task<object?> CreateAsync(string definition) =>
        server.ExecuteAsync($"DROP TABLE IF EXISTS t CASCADE; CREATE TABLE t {definition}");

    private PostgreSqlSource Source(Action<PostgreSqlSourceOptions> change)
    {
        PostgreSqlSourceOptions options =
            new() { ConnectionString = server.ConnectionString, Table = "t", KeyColumn = "k", ValueColumn = "v" };
        change(options);
        return new(options);
    }

    private sealed record Priced(string K, int? Price);

    private sealed record Misnamed(string K, int? Cost);
}
