using Replication.Federation.PostgreSql;

namespace Replication.SystemTests.Databases;

[Collection(nameof(PostgreSqlServer))]
public sealed class PostgreSqlPreparedTests(PostgreSqlServer server) : IAsyncLifetime
{
    public async ValueTask InitializeAsync() => await server.ExecuteAsync("""
        DROP SCHEMA IF EXISTS plans CASCADE; DROP ROLE IF EXISTS planner; CREATE SCHEMA plans;
        CREATE TABLE plans.t (k text PRIMARY KEY, v varchar(10)); INSERT INTO plans.t VALUES ('k', 'tea');
        CREATE VIEW plans.prepared AS SELECT 'count'::text k, count(*)::text v FROM pg_prepared_statements;
        CREATE ROLE planner LOGIN; GRANT USAGE ON SCHEMA plans TO planner;
        GRANT SELECT ON ALL TABLES IN SCHEMA plans TO planner
        """);

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Theory]
    [InlineData(false, "1")]
    [InlineData(true, "0")]
    public async Task Gets_are_prepared_unless_a_pooler_is_in_between(bool hasPooler, string statements)
    {
        await using DatabaseProxy proxy = new(server.Port) { ChangesProcessIds = hasPooler };
        await using PostgreSqlSource source = Source("t", proxy.Port), prepared = Source("prepared", proxy.Port);
        await ExpectAsync(source, "tea");
        Assert.Equal(statements, await prepared.GetStringAsync("count"));
    }

    [Fact]
    public async Task A_prepared_get_follows_changes_of_types_and_rights()
    {
        await using PostgreSqlSource source = Source("t", server.Port);
        await ExpectAsync(source, "tea");
        foreach (string change in (string[])["varchar(20)", "text", "bytea USING 'tea'"])
        {
            await server.ExecuteAsync($"ALTER TABLE plans.t ALTER v TYPE {change}");
            await ExpectAsync(source, "tea");
        }

        await server.ExecuteAsync("ALTER TABLE plans.t ENABLE ROW LEVEL SECURITY");
        await ExpectAsync(source, null);
        await server.ExecuteAsync("ALTER ROLE planner BYPASSRLS");
        await ExpectAsync(source, "tea");
        await server.ExecuteAsync("ALTER ROLE planner NOBYPASSRLS");
        await ExpectAsync(source, null);
    }

    // The server caches a plan after five executions.
    private static async Task ExpectAsync(PostgreSqlSource source, string? value)
    {
        for (int i = 0; i < 8; i++)
        {
            Assert.Equal(value, (await source.GetAsync("k")).ValueAsString());
        }
    }

    // Sources with the same port share one connection.
    private PostgreSqlSource Source(string table, int port) => new(new()
    {
        ConnectionString =
            $"{server.ConnectionString};Port={port};Database=postgres;Username=planner;Maximum Pool Size=1",
        Schema = "plans",
        Table = table,
        KeyColumn = "k",
        ValueColumn = "v",
    });
}
