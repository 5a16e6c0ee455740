using System.Diagnostics;
using System.Transactions;
using Npgsql;
using Replication.Federation;
using Replication.Federation.PostgreSql;

namespace Replication.SystemTests.Databases;

/// <summary>Fails PostgreSQL in the ways that a service meets, and reads through a reader with default settings.
/// </summary>
public sealed class PostgreSqlRecoveryTests(ITestOutputHelper output) : IAsyncLifetime
{
    // With these timeouts, the driver alone would wait for a silent server for longer than any test does.
    private const string Patient = "Timeout=1000;Command Timeout=1000;";
    private const string PrimaryOnly = "Target Session Attributes=primary;";

    private readonly PostgreSqlServer _primary = new(), _standby = new();

    public async ValueTask InitializeAsync() => await _primary.StartWithTableAsync();

    public async ValueTask DisposeAsync()
    {
        await _standby.DisposeAsync();
        await _primary.DisposeAsync();
    }

    [Fact]
    public Task One_silently_dropped_connection_replaces_the_whole_pool() => ForgetAsync(isBorrowed: false);

    [Fact]
    [Trait("Size", "Full")]
    public Task One_silently_dropped_connection_clears_the_pool_of_the_application() => ForgetAsync(isBorrowed: true);

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_server_that_was_silent_under_load_is_used_again()
    {
        await using DatabaseProxy proxy = new(_primary.Port);
        await using FederatedReader reader = await ReadAsync(new(Options(At(proxy.Port))));
        proxy.IsSilent = true;
        await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => FailAsync(reader, 4)));
        proxy.IsSilent = false;
        await RecoverAsync(reader, "silent");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_distant_server_gets_its_turn_although_connecting_outlasts_a_read()
    {
        await using DatabaseProxy proxy = new(_primary.Port) { RoundTrip = TimeSpan.FromSeconds(0.7) };
        await using FederatedReader reader = await ReadAsync(new(Options(At(proxy.Port))));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task The_second_host_is_used_while_the_first_is_silent_and_the_first_once_it_is_back()
    {
        await _standby.FollowAsync(_primary.Port);
        await using DatabaseProxy first = new(_primary.Port), second = new(_standby.Port);
        await using FederatedReader reader =
            await ReadAsync(new(Options(At(first.Port, second.Port) + PrimaryOnly + Patient)));
        first.IsSilent = true;
        await FailAsync(reader, 4);
        await _standby.ExecuteAsync("SELECT pg_promote()");
        await RecoverAsync(reader, "second host");

        (first.IsSilent, second.IsSilent) = (false, true);
        await RecoverAsync(reader, "first host");
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "")]
    [InlineData(true, "Timeout=1")]
    [Trait("Size", "Full")]
    public async Task The_hosts_of_an_applications_data_source_fail_over(bool isSilent, string settings)
    {
        await _standby.FollowAsync(_primary.Port);
        await using DatabaseProxy first = new(_primary.Port);
        await using NpgsqlMultiHostDataSource hosts =
            new NpgsqlDataSourceBuilder(At(first.Port, _standby.Port) + settings).BuildMultiHost();
        await using FederatedReader reader =
            await ReadAsync(new(hosts.WithTargetSession(TargetSessionAttributes.Primary), Options("")));
        first.IsSilent = isSilent;
        await _primary.StopAsync();
        await FailAsync(reader, 2);
        await _standby.ExecuteAsync("SELECT pg_promote()");
        await RecoverAsync(reader, "application's hosts");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_standby_is_unavailable_and_not_unsupported_until_its_promotion()
    {
        await _standby.FollowAsync(_primary.Port);
        await using FederatedReader reader =
            await ReadAsync(new(Options(At(_standby.Port))), ReadConsistency.ConsistentPrefix);
        FederatedValue refused = await reader.GetAsync("db/a", new(Partial: PartialResults.AllowAny));
        Assert.Equal(CoverageStatus.Missing, Assert.Single(refused.Coverage).Status);
        await _standby.ExecuteAsync("SELECT pg_promote()");
        await RecoverAsync(reader, "promoted");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Size", "Full")]
    public async Task A_name_that_has_moved_is_followed_although_the_connections_to_a_standby_work(bool isBorrowed)
    {
        await _primary.RequirePasswordAsync("reader", "first");
        await _standby.FollowAsync(_primary.Port);
        await using DatabaseProxy name = new(_standby.Port);
        await using NpgsqlDataSource own = WithPassword(name.Port, () => "first");
        await using FederatedReader reader = await ReadAsync(
            isBorrowed ? new(own, Options("")) : new(Options(At(name.Port) + "Password=first")),
            ReadConsistency.ConsistentPrefix);
        await FailAsync(reader, 2);
        name.Target = _primary.Port;
        await RecoverAsync(reader, "moved name");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task No_read_fails_for_connections_that_a_restart_has_closed()
    {
        await using PostgreSqlSource source = new(Options(At(_primary.Port) + Patient));
        await FillPoolAsync(source);
        await _primary.StopAsync();
        await _primary.StartAsync();
        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => source.GetStringAsync("a")));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_rotated_password_is_named_as_the_cause_and_a_password_provider_cures_it()
    {
        string password = "first";
        await _primary.RequirePasswordAsync("reader", password);
        await using NpgsqlDataSource own = WithPassword(_primary.Port, () => password);
        await using PostgreSqlSource source = new(own, Options(""));
        await source.GetAsync("a");

        await _primary.ExecuteAsync("ALTER ROLE reader PASSWORD 'second'");
        await _primary.ExecuteAsync(
            "SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity WHERE usename = 'reader'");
        ReplicationException error = await Assert.ThrowsAsync<ReplicationException>(() => source.GetStringAsync("a"));
        Assert.Contains("refused the login (SQLSTATE 28P01)", error.Message);

        password = "second";
        Assert.Equal("old", await source.GetStringAsync("a"));
    }

    [Fact]
    public async Task The_applications_data_source_outlives_the_source_and_its_transactions_stay_apart()
    {
        await using NpgsqlDataSource own = NpgsqlDataSource.Create(_primary.ConnectionString);
        Assert.Throws<ArgumentException>(() => new PostgreSqlSource(own, Options(_primary.ConnectionString)));
        await using NpgsqlCommand write = own.CreateCommand("UPDATE t SET v = 'uncommitted'");
        await using (PostgreSqlSource source = new(own, Options("")))
        {
            using TransactionScope scope =
                new(TransactionScopeOption.Required, 3 * Patience, TransactionScopeAsyncFlowOption.Enabled);
            await write.ExecuteNonQueryAsync();
            Assert.Equal("old", await source.GetStringAsync("a"));
        }

        await using NpgsqlCommand read = own.CreateCommand("SELECT v FROM t");
        Assert.Equal("old", await read.ExecuteScalarAsync());
    }

    private static string At(params int[] ports) => PostgreSqlServer.At("reader", ports);

    private static PostgreSqlSourceOptions Options(string connectionString) =>
        new() { ConnectionString = connectionString, Table = "t", KeyColumn = "k", ValueColumn = "v" };

    private static NpgsqlDataSource WithPassword(int port, Func<string> password) =>
        new NpgsqlDataSourceBuilder(At(port)).UsePasswordProvider(_ => password(), (_, _) => new(password())).Build();

    private static async Task<bool> IsServedAsync(FederatedReader reader, ReadConsistency level = default) =>
        (await reader.GetAsync("db/a", new(level, Partial: PartialResults.AllowAny))).Found;

    private static async Task FailAsync(FederatedReader reader, int reads)
    {
        for (int i = 0; i < reads; i++)
        {
            Assert.False(await IsServedAsync(reader));
        }
    }

    private static async Task<FederatedReader> ReadAsync(PostgreSqlSource source, ReadConsistency level = default)
    {
        FederatedReader reader = new(options =>
        {
            options.AddSource("db", source);
            options.Mount("db/", "db");
        });
        await UntilAsync(() => IsServedAsync(reader, level));
        return reader;
    }

    // Each get that waits for the lock needs a connection of its own.
    private async Task FillPoolAsync(PostgreSqlSource source)
    {
        await using NpgsqlConnection owner = new(_primary.ConnectionString + ";Pooling=false");
        await owner.OpenAsync();
        await using NpgsqlCommand command = new("BEGIN; LOCK t", owner);
        await command.ExecuteNonQueryAsync();
        Task gets = Task.WhenAll(Enumerable.Range(0, 20).Select(_ => source.GetStringAsync("a")));
        await UntilAsync(async () =>
            await _primary.ExecuteAsync("SELECT count(*) FROM pg_stat_activity WHERE usename = 'reader'") is 20L);
        await owner.CloseAsync();
        await gets;
    }

    private async Task ForgetAsync(bool isBorrowed)
    {
        await using DatabaseProxy proxy = new(_primary.Port);
        await using NpgsqlDataSource own = NpgsqlDataSource.Create(At(proxy.Port) + Patient);
        PostgreSqlSource source = isBorrowed ? new(own, Options("")) : new(Options(At(proxy.Port) + Patient));
        await using FederatedReader reader = await ReadAsync(source);
        await FillPoolAsync(source);
        proxy.Forget();
        await FailAsync(reader, 1);

        // No read has touched the 19 other connections.
        await UntilAsync(() => proxy.ClosedByClients >= 19);
        await RecoverAsync(reader, "forgotten");
    }

    private async Task RecoverAsync(FederatedReader reader, string fault)
    {
        Stopwatch time = Stopwatch.StartNew();
        int inARow = 0;
        await UntilAsync(async () => (inARow = await IsServedAsync(reader) ? inARow + 1 : 0) == 25);
        output.WriteLine($"{fault}: {time.Elapsed.TotalSeconds:0.0} s");
    }
}
