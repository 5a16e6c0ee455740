using System.Diagnostics;
using Replication.Federation.PostgreSql;

namespace Replication.SystemTests.Databases;

public sealed class PostgreSqlStalenessTests : IAsyncLifetime
{
    private static readonly ReadConsistency Loose = ReadConsistency.Parse("bounded:10m");
    private static readonly ReadConsistency Tight = ReadConsistency.Parse("bounded:1s");

    private readonly PostgreSqlServer _primary = new(), _standby = new();

    public async ValueTask InitializeAsync()
    {
        await _primary.StartWithTableAsync();
        await _primary.ExecuteAsync("GRANT pg_read_all_stats TO reader");
    }

    public async ValueTask DisposeAsync()
    {
        await _standby.DisposeAsync();
        await _primary.DisposeAsync();
    }

    [Fact]
    public async Task A_standby_whose_replay_is_paused_never_understates_its_staleness()
    {
        await _standby.FollowAsync(_primary.Port);
        await using PostgreSqlSource source = await CurrentSourceAsync();
        await _standby.ExecuteAsync("SELECT pg_wal_replay_pause()");
        await UntilAsync(async () => await _standby.ExecuteAsync("SELECT pg_get_wal_replay_pause_state()") is "paused");
        await FallBehindAsync(source, "on");

        await _standby.ExecuteAsync("SELECT pg_wal_replay_resume()");
        await UntilAsync(async () => (await TryGetAsync(source, Tight))?.ValueAsString() == "new");
    }

    [Theory]
    [InlineData("on")]
    [InlineData("off")]
    [Trait("Size", "Full")]
    public async Task A_standby_whose_link_is_cut_never_understates_its_staleness(string synchronousCommit)
    {
        // An asynchronous commit then stays unwritten for longer than the bound.
        await _primary.ExecuteAsync("ALTER SYSTEM SET wal_writer_delay = '10s'");
        await _primary.ExecuteAsync("SELECT pg_reload_conf()");
        await using DatabaseProxy link = new(_primary.Port);
        await _standby.FollowAsync(link.Port);
        await using PostgreSqlSource source = await CurrentSourceAsync();
        link.Forget();
        await FallBehindAsync(source, synchronousCommit);

        await _standby.ExecuteAsync("ALTER SYSTEM SET wal_receiver_timeout = '5s'");
        await _standby.ExecuteAsync("SELECT pg_reload_conf()");
        await UntilAsync(async () => (await TryGetAsync(source, Tight))?.ValueAsString() == "new");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task The_standby_of_an_idle_primary_stays_current_only_while_the_primary_responds()
    {
        await _standby.FollowAsync(_primary.Port);

        // The log then ends at the start of an empty segment.
        await _primary.ExecuteAsync("UPDATE t SET v = v");
        await _primary.ExecuteAsync("SELECT pg_switch_wal()");
        await using PostgreSqlSource source = await CurrentSourceAsync();
        Assert.Empty(await source.CheckAsync());
        await Task.Delay(2 * Tight.MaxStaleness);
        await UntilAsync(async () => await TryGetAsync(source, Tight) is not null && source.Lag == TimeSpan.Zero);

        await _primary.StopAsync();
        await Task.Delay(2 * Tight.MaxStaleness);
        Assert.Null(await TryGetAsync(source, Tight));
        Assert.NotNull(await TryGetAsync(source, Loose));
        Assert.Contains(await source.CheckAsync(), problem => problem.Contains("reading its primary failed"));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task Positions_are_compared_only_within_one_timeline()
    {
        await using PostgreSqlServer second = new();
        await _standby.FollowAsync(_primary.Port);
        await second.FollowAsync(_standby.Port);
        await using PostgreSqlSource promoted = await CurrentSourceAsync(), follower = Source(second);
        await using PostgreSqlSource declared = Source(_standby, options => options.Standby = true);
        await UntilAsync(async () => await TryGetAsync(follower, Tight) is not null);

        // The new timeline overtakes the position of the primary, whose next write it lacks.
        await _standby.ExecuteAsync("SELECT pg_promote()");
        await _standby.ExecuteAsync("CREATE TABLE filler AS SELECT generate_series(1, 100000); UPDATE t SET v = 'new'");
        await _primary.ExecuteAsync("UPDATE t SET v = 'lost'");
        await UntilAsync(async () => await second.ExecuteAsync("SELECT v FROM t") is "new");
        foreach (PostgreSqlSource source in (PostgreSqlSource[])[promoted, follower, declared])
        {
            await UntilAsync(async () => await TryGetAsync(source, Loose) is null);
            await UntilAsync(async () => (await source.CheckAsync()).Any(text => text.Contains("timeline 00000002")));
        }

        await _primary.StopAsync();
        await UntilAsync(async () => await TryGetAsync(promoted, Tight) is { Level: ReadLevel.Linearizable });
        await UntilAsync(async () => await TryGetAsync(declared, Tight) is { Level: ReadLevel.BoundedStaleness });
        await UntilAsync(async () => (await TryGetAsync(follower, Tight))?.ValueAsString() == "new");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task Staleness_is_unknown_for_a_materialized_view_another_system_or_a_user_without_the_role()
    {
        await _primary.ExecuteAsync("""
            CREATE MATERIALIZED VIEW m AS SELECT * FROM t; CREATE INDEX ON m (k); CREATE VIEW w AS SELECT * FROM m;
            CREATE ROLE plain LOGIN; GRANT SELECT ON t, w TO plain, reader
            """);
        await using PostgreSqlServer other = new();
        await other.StartWithTableAsync();
        await _standby.FollowAsync(_primary.Port);
        await using PostgreSqlSource measured = await CurrentSourceAsync();

        await ExpectAsync("materialized view", options => options.Table = "w");
        await ExpectAsync("pg_read_all_stats", options => options.ConnectionString += "Username=plain");
        await ExpectAsync("the named primary has", options => options.PrimaryConnectionString = At(other.Port));
        await ExpectAsync("is a standby", options => options.PrimaryConnectionString = At(_standby.Port));

        async Task ExpectAsync(string cause, Action<PostgreSqlSourceOptions> change)
        {
            await using PostgreSqlSource source = Source(_standby, change);
            await UntilAsync(async () => (await source.CheckAsync()).Any(problem => problem.Contains(cause)));
            Assert.Null(await TryGetAsync(source, Loose));
            Assert.Null((await source.GetAsync("a", ReadConsistency.ConsistentPrefix)).Staleness);
        }
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task Staleness_is_unknown_if_any_partition_or_child_has_the_rows_of_another_server()
    {
        const string Columns = "(k text COLLATE \"C\", v text)";
        await _primary.ExecuteAsync("CREATE DATABASE origin");
        await _primary.ExecuteAsync(
            $"CREATE TABLE copied {Columns}; CREATE TABLE routed {Columns}; CREATE PUBLICATION p FOR ALL TABLES",
            database: "origin");
        await _primary.ExecuteAsync($"""
            ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;
            CREATE EXTENSION postgres_fdw;
            CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw
                OPTIONS (host '127.0.0.1', port '{_primary.Port}', dbname 'origin');
            CREATE USER MAPPING FOR reader SERVER far OPTIONS (user 'postgres', password_required 'false');

            CREATE TABLE root {Columns} PARTITION BY RANGE (k);
            CREATE TABLE near PARTITION OF root FOR VALUES FROM (MINVALUE) TO ('m') PARTITION BY RANGE (k);
            CREATE TABLE near_leaf PARTITION OF near DEFAULT;
            CREATE TABLE middle PARTITION OF root DEFAULT PARTITION BY RANGE (k);
            CREATE FOREIGN TABLE far_leaf PARTITION OF middle DEFAULT SERVER far OPTIONS (table_name 'copied');
            CREATE VIEW over_root AS TABLE root;

            CREATE TABLE ancestor {Columns}; CREATE TABLE parent () INHERITS (ancestor);
            CREATE FOREIGN TABLE far_child () INHERITS (parent) SERVER far OPTIONS (table_name 'copied');

            CREATE TABLE above {Columns}; CREATE TABLE copied () INHERITS (above);
            CREATE TABLE routed {Columns} PARTITION BY RANGE (k); CREATE TABLE below PARTITION OF routed DEFAULT;
            CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port={_primary.Port} dbname=origin user=postgres'
                PUBLICATION p WITH (create_slot = false, slot_name = NONE, enabled = false)
            """);
        await _standby.FollowAsync(_primary.Port);
        await using PostgreSqlSource local = Source(_standby, options => options.Table = "near");
        await UntilAsync(async () => await TryGetAsync(local, Loose) is not null);

        foreach (string table in (string[])["middle", "root", "over_root", "parent", "ancestor", "above", "below"])
        {
            await using PostgreSqlSource source = Source(_standby, options => options.Table = table);
            Assert.Contains(await source.CheckAsync(), problem => problem.Contains("a foreign table"));
            Assert.Null(await TryGetAsync(source, Loose));
        }
    }

    private static string At(params int[] ports) => PostgreSqlServer.At("reader", ports);

    private static async Task<KeyValueReadResult?> TryGetAsync(PostgreSqlSource source, ReadConsistency level)
    {
        try
        {
            return await source.GetAsync("a", level);
        }
        catch (KeyValueStoreException e) when (e.Error == StoreError.TooStale)
        {
            return null;
        }
    }

    private async Task FallBehindAsync(PostgreSqlSource source, string synchronousCommit)
    {
        await _primary.ExecuteAsync($"SET LOCAL synchronous_commit = {synchronousCommit}; UPDATE t SET v = 'new'");
        Stopwatch sinceWrite = Stopwatch.StartNew();
        for (TimeSpan missing = default; missing <= Tight.MaxStaleness; await Task.Delay(50))
        {
            missing = sinceWrite.Elapsed;
            KeyValueReadResult read = await source.GetAsync("a", Loose);
            Assert.Equal(("old", ReadLevel.BoundedStaleness), (read.ValueAsString(), read.Level));
            Assert.InRange(read.Staleness!.Value, missing, Loose.MaxStaleness);
            KeyValuePage page = await source.ScanPageAsync(default, default, 9, ReadConsistency.ConsistentPrefix);
            Assert.InRange(page.Staleness!.Value, missing, Loose.MaxStaleness);
        }

        Assert.Null(await TryGetAsync(source, Tight));
        await UntilAsync(() => source.Lag > Tight.MaxStaleness);
    }

    private async Task<PostgreSqlSource> CurrentSourceAsync()
    {
        PostgreSqlSource source = Source(_standby);
        await UntilAsync(async () => await TryGetAsync(source, Loose) is not null);
        return source;
    }

    private PostgreSqlSource Source(PostgreSqlServer server, Action<PostgreSqlSourceOptions>? change = null)
    {
        PostgreSqlSourceOptions options = new()
        {
            ConnectionString = At(server.Port),
            PrimaryConnectionString = At(_primary.Port, _standby.Port) + "Target Session Attributes=primary",
            Table = "t",
            KeyColumn = "k",
            ValueColumn = "v",
        };
        change?.Invoke(options);
        return new(options);
    }
}
