using Replication.Federation.Sqlite;

namespace Replication.SystemTests.Databases;

/// <summary>File locks work between processes, so the database's owner is one of its own.</summary>
[Trait("Size", "Full")]
public sealed class SqliteOwnerTests
{
    [Theory]
    [InlineData("delete")]
    [InlineData("wal")]
    public async Task Overlapping_reads_let_the_owner_commit_and_see_each_commit(string journalMode)
    {
        using TemporaryDirectory directory = new("sqlite");
        string path = Path.Combine(directory.Path, "shop.db");
        await ExecuteAsync($"""
            PRAGMA journal_mode = {journalMode};
            CREATE TABLE items (k TEXT PRIMARY KEY, v); INSERT INTO items VALUES ('a', 0);
            CREATE VIEW slow AS SELECT k, (WITH RECURSIVE c(i) AS
            (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 200000) SELECT max(i) FROM c) AS v FROM items
            """);
        await using SqliteSource items = Source("items"), slow = Source("slow");
        using CancellationTokenSource stop = new(TimeSpan.FromMinutes(1));
        Task load = Task.WhenAll(Enumerable.Range(0, 6).Select(async _ =>
        {
            while (!stop.IsCancellationRequested)
            {
                await slow.GetAsync("a");
            }
        }));

        for (int i = 1; i <= 3; i++)
        {
            await ExecuteAsync($"UPDATE items SET v = {i}");
            Assert.Equal($"{i}", await items.GetStringAsync("a"));
        }

        await stop.CancelAsync();
        await load;

        SqliteSource Source(string table) =>
            new(new() { Path = path, Table = table, KeyColumn = "k", ValueColumn = "v" });

        async Task ExecuteAsync(string sql) => (await Tool.RunAsync("python3",
        [
            "-c", "import sqlite3, sys; sqlite3.connect(sys.argv[1], timeout=20).executescript(sys.argv[2])",
            path, $"PRAGMA synchronous = OFF; {sql}",
        ])).AssertSuccess();
    }
}
