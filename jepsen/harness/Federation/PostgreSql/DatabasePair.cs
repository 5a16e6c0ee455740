using Harness.Regions;
using Harness.Workloads;

namespace Harness.Federation.PostgreSql;

/// <summary>A PostgreSQL primary and its asynchronous streaming standby.</summary>
internal sealed class DatabasePair(string directory) : IAsyncDisposable
{
    public const string User = "reader";

    private readonly SemaphoreSlim _writing = new(1);
    private long _writes;
    private int _passwords;

    public DatabaseServer Primary { get; private set; } = new(DatabaseMount.Servers[0], directory);

    public DatabaseServer Standby { get; private set; } = new(DatabaseMount.Servers[1], directory);

    public DatabaseServer[] Servers => [.. new[] { Primary, Standby }.OrderBy(s => s.Name, StringComparer.Ordinal)];

    public string Password => $"password-{_passwords}";

    public async Task StartAsync()
    {
        // The servers keep the sessions of dropped connections. A standby must outlast a cut without its primary's WAL.
        await Primary.Process.CreateAsync("max_connections = 200", "shared_buffers = 16MB", "wal_keep_size = 128MB");
        await Primary.ExecuteAsync($"""
            CREATE TABLE items (k text COLLATE "C" PRIMARY KEY, v text NOT NULL);
            CREATE ROLE {User} LOGIN PASSWORD '{Password}' IN ROLE pg_read_all_stats;
            GRANT SELECT ON items TO {User};
            {Write(0)}
            """);
        await RebuildStandbyAsync();
    }

    /// <summary>Makes the next write, unless another write or a failover is under way.</summary>
    public async Task TryWriteAsync(WorkloadClient client, CancellationToken token)
    {
        if (!await _writing.WaitAsync(0, token))
        {
            return;
        }

        try
        {
            long number = ++_writes;
            await client.WriteAsync(DatabaseCheck.Write, default, number, async () =>
            {
                await Primary.ExecuteAsync(Write(number));
                return Receipt.Committed(number);
            });
        }
        finally
        {
            _writing.Release();
        }
    }

    /// <summary>Crashes the primary and promotes the standby. It first holds writes until the standby has received
    /// them all, because no reader can be linearizable if the database loses writes.</summary>
    /// <param name="beforeCrash">Runs while the primary is still up.</param>
    public async Task FailOverAsync(Action beforeCrash)
    {
        await _writing.WaitAsync();
        try
        {
            await AwaitStandbyAsync("pg_last_wal_receive_lsn");
            beforeCrash();
            await Primary.StopAsync();

            // Reads meet a time without any primary.
            await Task.Delay(TimeSpan.FromSeconds(1));
            if (await Standby.ExecuteAsync("SELECT pg_promote()") is not true)
            {
                throw new TimeoutException($"PostgreSQL did not promote {Standby.Name}.");
            }

            (Primary, Standby) = (Standby, Primary);
        }
        finally
        {
            _writing.Release();
        }
    }

    public Task RebuildStandbyAsync() => Standby.Process.FollowAsync(Primary.Replication.Port);

    public async Task RotatePasswordAsync()
    {
        _passwords++;
        await Primary.ExecuteAsync($"ALTER ROLE {User} PASSWORD '{Password}'");
        await AwaitStandbyAsync("pg_last_wal_replay_lsn");
    }

    /// <summary>Terminates the gateway's backends, and returns their number.</summary>
    public async Task<long> TerminateAsync() => (await Task.WhenAll(Servers.Select(server => server.ExecuteAsync(
        $"SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = '{User}'"))))
        .Sum(n => (long)n!);

    public async Task<bool> IsStandbyBehindAsync()
    {
        const string LastWrite = "SELECT max(v::bigint) FROM items";
        return (long)(await Primary.ExecuteAsync(LastWrite))! > (long)(await Standby.ExecuteAsync(LastWrite))!;
    }

    public async ValueTask DisposeAsync()
    {
        await Standby.DisposeAsync();
        await Primary.DisposeAsync();
        _writing.Dispose();
    }

    // Both statements are in one implicit transaction.
    private static string Write(long number) => $"""
        DELETE FROM items;
        INSERT INTO items SELECT k, {number} FROM generate_series(0, {DatabaseMount.Rows - 1}) k
            WHERE k <> {number % DatabaseMount.Rows}
        """;

    private async Task AwaitStandbyAsync(string function)
    {
        object? end = await Primary.ExecuteAsync("SELECT pg_current_wal_flush_lsn()::text");
        await Retry.UntilAsync(
            $"bring {Standby.Name} up to {end}",
            async _ => await Standby.ExecuteAsync($"SELECT {function}() >= '{end}'") is true);
    }
}
