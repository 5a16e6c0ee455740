using KvProcesses.Processes;
using Replication.Errors;
using Replication.Federation;
using Replication.Federation.Redis;
using Replication.Kv;
using Replication.Testing.Conformance.Stores;
using StackExchange.Redis;

namespace Replication.SystemTests.Databases;

public sealed class RedisSourceTests
{
    private const string Prefix = "é*[p]%:";

    [Theory]
    [InlineData(Prefix + "index", 0)]
    [InlineData(null, 100)]
    [InlineData(null, 0)]
    public async Task Each_kind_of_mount_conforms(string? index, int maxScanKeys)
    {
        await using RedisServer server = await StartAsync();
        await using RedisSource source = Source(server, index, maxScanKeys);
        await using ConnectionMultiplexer writer = await ConnectionMultiplexer.ConnectAsync(server.ConnectionString);
        IDatabase redis = writer.GetDatabase();
        Assert.Equal(index is null && maxScanKeys == 0, source.Capabilities.Scans == ScanSupport.None);
        await new FederatedSourceSuite(async () =>
        {
            // The first key matches the prefix as a pattern. The second would be the empty key.
            await server.ExecuteAsync("FLUSHDB");
            await server.ExecuteAsync("MSET", "éxxxp%:z", "other", Prefix, "other");
            return new(source, WriteAsync, server.KillAsync);
        }).RunAllAsync();

        // A deletion leaves its member in the index, as an expiry does.
        Task WriteAsync(string key, string? value) => Task.WhenAll(
            value is null ? redis.KeyDeleteAsync(Prefix + key) : redis.StringSetAsync(Prefix + key, value),
            redis.SortedSetAddAsync(index ?? "unused", key, 0));
    }

    [Fact]
    public async Task A_scan_that_would_be_wrong_or_unbounded_is_refused()
    {
        await using RedisServer server = await StartAsync();
        await using RedisSource indexed = Source(server, "index"), small = Source(server, null, 2);
        Assert.Contains("does not exist", await indexed.ScanErrorAsync<NotSupportedException>());
        Assert.Contains("does not exist", Assert.Single(await indexed.CheckAsync()));
        await server.ExecuteAsync("ZADD", "index", "0", "");
        Assert.Empty(await indexed.CheckAsync());
        Assert.Empty(await indexed.ValuesAsync());
        await server.ExecuteAsync("ZADD", "index", "1", "a");
        Assert.Contains("different scores", await indexed.ScanErrorAsync<NotSupportedException>());
        await server.ExecuteAsync("HSET", Prefix + "hash", "field", "1");
        Assert.Contains("not a string", await small.ScanErrorAsync<NotSupportedException>());
        await server.ExecuteAsync("SET", Prefix + "a", "1");
        Assert.Contains("more than 2 keys", await small.ScanErrorAsync<NotSupportedException>());
        Assert.Equal("1", await small.GetStringAsync("a"));

        await using RedisServer shard =
            await StartAsync("--cluster-enabled", "yes", "--cluster-port", $"{FreePorts.Take(1)[0]}");
        await shard.ExecuteAsync("CLUSTER", "ADDSLOTSRANGE", "0", "16383");
        await using RedisSource clustered = Source(shard, null, 2);
        Assert.Contains("Redis Cluster", await clustered.ScanErrorAsync<NotSupportedException>());
    }

    [Theory]
    [InlineData("", null, 0, "ConnectionString")]
    [InlineData("redis://:secret@127.0.0.1:1", null, 0, "not a URL")]
    [InlineData("127.0.0.1:1", null, 100_001, "100001")]
    [InlineData("127.0.0.1:1", "index", 1, "not both")]
    public void Bad_options_are_refused(string connection, string? index, int maxScanKeys, string message) =>
        Assert.Contains(message, Assert.Throws<ArgumentException>(() => new RedisSource(
            new() { ConnectionString = connection, Index = index, MaxScanKeys = maxScanKeys })).Message);

    [Fact]
    public async Task A_read_only_user_pages_through_large_values()
    {
        await using RedisServer server = await StartAsync();
        await server.ExecuteAsync("ACL", "SETUSER", "reader", "on", ">test", "~*", "&*", "+@read", "+@connection",
            "+info", "+subscribe", "+eval", "+evalsha", "+script|load");
        await server.ExecuteAsync("SETRANGE", "a", "2500000", "x");
        await server.ExecuteAsync("SET", "b", "");
        await using RedisSource source =
            new(new() { ConnectionString = $"{server.ConnectionString},user=reader,password=test", MaxScanKeys = 2 });
        Assert.True(await source.ScanPageAsync(default, default, 9) is { Items.Count: 1, HasMore: true });
        Assert.Equal(2, (await source.ReadRangeAsync(new(KeyRange.All) { KeysOnly = true })).Count);
    }

    [Fact]
    public async Task Abandoned_scans_do_not_queue_up_in_the_server()
    {
        await using RedisServer server = await StartAsync();
        await using RedisSource source = Source(server, null, 9);
        await source.GetAsync("a");
        using CancellationTokenSource cancel = new();
        server.Signal(PosixSignals.Stop);
        Task scans = Task.WhenAll(Enumerable.Range(0, 20)
            .Select(_ => source.ScanPageAsync(default, default, 1, default, cancel.Token).AsTask()));
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => scans);
        server.Signal(PosixSignals.Continue);

        await source.GetAsync("a");

        Assert.Matches(@"cmdstat_keys:calls=\d,", await server.ExecuteAsync("INFO", "commandstats"));
    }

    [Fact]
    public async Task A_kill_between_pages_is_reported_and_the_scan_resumes()
    {
        await using RedisServer server = await StartAsync();
        string[] keys = [.. Enumerable.Range(1, 500).Select(n => $"{n}")];
        await server.ExecuteAsync(["MSET", .. keys.SelectMany(key => (string[])[Prefix + key, key])]);
        await server.ExecuteAsync(["ZADD", "index", .. keys.SelectMany(key => (string[])["0", key, "0", $"{key}x"])]);
        await server.ExecuteAsync("SAVE");
        await SourceChecks.KillDuringScanAsync(server, Source(server, "index"));
    }

    [Fact]
    public async Task A_replica_is_not_linearizable_and_does_not_look_empty_before_it_synchronizes()
    {
        await using RedisServer primary = await StartAsync();
        await primary.ExecuteAsync("SET", Prefix + "a", "old");
        await using RedisServer replica = await StartAsync();
        await using RedisSource demoted = Source(replica, null, 9);
        Assert.Equal(ReadLevel.Linearizable, (await demoted.GetAsync("a")).Level);

        primary.Signal(PosixSignals.Stop);
        await replica.ExecuteAsync("REPLICAOF", "127.0.0.1", $"{primary.Port}");
        Assert.Contains("not synchronized", await demoted.ScanErrorAsync<ReplicationException>());
        primary.Signal(PosixSignals.Continue);
        await Wait.UntilAsync(async () => (await replica.ExecuteAsync("INFO")).Contains("link_status:up"));
        await SourceChecks.AssertCopyAsync(demoted);

        await primary.KillAsync();
        await using RedisSource declared = Source(replica, null, 9, replica: true);
        Assert.Equal([ReadLevel.ConsistentPrefix], declared.Capabilities.Levels);
        await SourceChecks.AssertCopyAsync(declared);
    }

    private static async Task<RedisServer> StartAsync(params string[] options)
    {
        RedisServer server = new(options);
        await server.StartAsync();
        return server;
    }

    private static RedisSource Source(RedisServer server, string? index, int maxScanKeys = 0, bool replica = false) =>
        new(new()
        {
            ConnectionString = server.ConnectionString,
            KeyPrefix = Prefix,
            Index = index,
            MaxScanKeys = maxScanKeys,
            Replica = replica,
        });
}
