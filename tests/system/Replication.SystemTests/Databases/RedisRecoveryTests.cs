using System.Diagnostics;
using Replication.Federation;
using Replication.Federation.Redis;
using StackExchange.Redis;

namespace Replication.SystemTests.Databases;

/// <summary>Fails Redis in the ways that a service meets, and reads through a reader with default settings.</summary>
[Trait("Size", "Full")]
public sealed class RedisRecoveryTests(ITestOutputHelper output)
{
    // With this timeout, the driver alone would keep a silent connection for longer than any test waits.
    private const string Patient = "asyncTimeout=600000";

    [Fact]
    public async Task Connections_that_were_dropped_silently_are_replaced()
    {
        await using RedisServer server = await StartAsync();
        await using DatabaseProxy proxy = new(server.Port);
        await using FederatedReader reader = await ReadAsync($"127.0.0.1:{proxy.Port},{Patient}");
        proxy.Forget();
        await RecoverAsync(reader, "forgotten");

        proxy.IsSilent = true;
        await FailAsync(reader, 8);
        proxy.IsSilent = false;
        await RecoverAsync(reader, "silent");
    }

    [Fact]
    public async Task Scans_on_a_silent_connection_do_not_hold_up_those_on_the_next()
    {
        await using RedisServer server = await StartAsync();
        await using DatabaseProxy proxy = new(server.Port);
        await using RedisSource source = new(new() { ConnectionString = $"127.0.0.1:{proxy.Port}", MaxScanKeys = 9 });
        await source.ValuesAsync();
        proxy.Forget();
        Task stuck = Task.WhenAll(Enumerable.Range(0, 8).Select(_ => source.ValuesAsync()));
        await Assert.ThrowsAsync<ReplicationException>(() => stuck);
        await UntilAsync(async () => await Record.ExceptionAsync(source.ValuesAsync) is null);
    }

    [Fact]
    public async Task A_distant_server_gets_its_turn_although_connecting_outlasts_a_read()
    {
        await using RedisServer server = await StartAsync();
        await using DatabaseProxy proxy = new(server.Port) { RoundTrip = TimeSpan.FromSeconds(1.2) };
        await using FederatedReader reader = await ReadAsync($"127.0.0.1:{proxy.Port}");
    }

    [Fact]
    public async Task The_second_endpoint_is_used_after_the_first_has_gone_silent()
    {
        await using RedisServer primary = await StartAsync();
        await using RedisServer replica = await RedisServer.StartReplicaAsync(primary.Port);
        await using DatabaseProxy proxy = new(primary.Port);
        await using FederatedReader reader =
            await ReadAsync($"127.0.0.1:{proxy.Port},127.0.0.1:{replica.Port},{Patient}");
        proxy.IsSilent = true;
        await FailAsync(reader, 4);
        await replica.ExecuteAsync("REPLICAOF", "NO", "ONE");
        await RecoverAsync(reader, "second endpoint");
    }

    [Fact]
    public async Task A_name_that_has_moved_is_followed_although_the_old_connection_works()
    {
        await using RedisServer old = await StartAsync();
        await using RedisServer next = await RedisServer.StartReplicaAsync(old.Port);
        await using DatabaseProxy name = new(old.Port);
        await using FederatedReader reader = await ReadAsync($"127.0.0.1:{name.Port}");
        await SwitchAsync(old, next);
        await FailAsync(reader, 2);
        name.Target = next.Port;
        await RecoverAsync(reader, "moved name");
    }

    [Fact]
    public async Task The_multiplexer_of_the_application_follows_a_switchover_and_passes_over_an_unfit_replica()
    {
        await using RedisServer old = await StartAsync();
        await using RedisServer next = await RedisServer.StartReplicaAsync(old.Port);
        await using ConnectionMultiplexer own =
            await ConnectionMultiplexer.ConnectAsync($"{old.ConnectionString},{next.ConnectionString}");
        await using RedisSource strong = new(new() { MaxScanKeys = 9 }, own);
        await using RedisSource weak = new(new() { Replica = true }, own, primary: own);
        await SwitchAsync(old, next);
        Assert.Equal("1", await strong.GetStringAsync("a"));
        Assert.Equal(["1"], await strong.ValuesAsync());

        await old.ExecuteAsync("CONFIG", "SET", "replica-serve-stale-data", "no");
        await old.ExecuteAsync("REPLICAOF", "127.0.0.1", $"{FreePorts.Take(1)[0]}");
        await own.ConfigureAsync();
        Assert.True((await weak.GetAsync("a", ReadConsistency.ConsistentPrefix)).Found);
    }

    [Fact]
    public async Task A_restart_and_a_changed_password_name_their_causes()
    {
        await using RedisServer server =
            await StartAsync("--loading-process-events-interval-bytes", "1024", "--key-load-delay", "2000");
        await server.ExecuteAsync("EVAL", "for i = 1, 5000 do redis.call('SET', i, i) end", "0");
        await server.ExecuteAsync("SAVE");
        await using RedisSource source = new(new() { ConnectionString = server.ConnectionString });
        await using FederatedReader reader = await ReadAsync(server.ConnectionString);
        await server.KillAsync();
        await FailAsync(reader, 6);
        Task starting = server.StartAsync();
        await UntilAsync(async () => (await ErrorAsync(source))?.Contains("loading") == true);
        await starting;
        await RecoverAsync(reader, "restart");

        await server.ExecuteAsync("ACL", "SETUSER", "reader", "on", ">first", "~*", "&*", "+@all");
        await using RedisSource user =
            new(new() { ConnectionString = $"{server.ConnectionString},user=reader,password=first" });
        Assert.Null(await ErrorAsync(user));
        await server.ExecuteAsync("ACL", "SETUSER", "reader", "resetpass", ">second");
        await server.ExecuteAsync("ACL", "SETUSER", "default", "-@read", "-@connection", "-@scripting");
        await server.ExecuteAsync("ACL", "SETUSER", "default", "+client|kill");
        await server.ExecuteAsync("CLIENT", "KILL", "USER", "reader");
        await UntilAsync(async () => (await ErrorAsync(user))?.Contains("refused the login") == true);
        await server.ExecuteAsync("ACL", "SETUSER", "reader", ">first");
        await UntilAsync(async () => await ErrorAsync(user) is null);
    }

    private static async Task<string?> ErrorAsync(RedisSource source) =>
        (await Record.ExceptionAsync(() => source.GetStringAsync("a")))?.Message;

    private static async Task<RedisServer> StartAsync(params string[] options)
    {
        RedisServer server = await RedisServer.StartNewAsync(options);
        await server.ExecuteAsync("SET", "a", "1");
        return server;
    }

    private static async Task SwitchAsync(RedisServer old, RedisServer next)
    {
        await next.ExecuteAsync("REPLICAOF", "NO", "ONE");
        await old.ExecuteAsync("REPLICAOF", "127.0.0.1", $"{next.Port}");
    }

    private static async Task FailAsync(FederatedReader reader, int times)
    {
        for (int i = 0; i < times; i++)
        {
            Assert.False(await IsServedAsync(reader));
        }
    }

    private static async Task<bool> IsServedAsync(FederatedReader reader)
    {
        try
        {
            return (await reader.GetAsync("db/a")).Found;
        }
        catch (FederatedReadException e)
        {
            Assert.True(e.IsSafeToRetry, e.ToString());
            return false;
        }
    }

    private async Task<FederatedReader> ReadAsync(string connectionString)
    {
        FederatedReader reader = new(options =>
        {
            options.AddSource("db", new RedisSource(new() { ConnectionString = connectionString }));
            options.Mount("db/", "db");
        });
        await RecoverAsync(reader, "start");
        return reader;
    }

    private async Task RecoverAsync(FederatedReader reader, string after)
    {
        Stopwatch watch = Stopwatch.StartNew();
        await UntilAsync(() => IsServedAsync(reader));
        output.WriteLine($"{after}: served after {watch.Elapsed.TotalSeconds:0.0} s");
    }
}
