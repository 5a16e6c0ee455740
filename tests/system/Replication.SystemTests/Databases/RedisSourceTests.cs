using KvProcesses.Processes;
using Replication.Federation;
using Replication.Federation.Redis;
using Replication.Testing.Conformance;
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
    public async Task A_scan_without_an_index_takes_short_steps_and_runs_while_writes_are_paused()
    {
        await using RedisServer server = await StartAsync();
        await server.ExecuteAsync(
            "EVAL", "for i = 1, 20000 do redis.call(i > 2500 and 'SADD' or 'SET', ARGV[1] .. i, i) end", "0", Prefix);
        await server.ExecuteAsync("CLIENT", "PAUSE", "600000", "WRITE");
        await using RedisSource source = new(new()
        {
            ConnectionString = server.ConnectionString,
            KeyPrefix = Prefix,
            MaxScanKeys = 20_000,
            SkipOtherTypes = true,
        });
        await using FederatedReader reader = SourceChecks.Mount(source);

        Assert.Equal(
            Enumerable.Range(1, 2500).Select(n => $"db/{n}").Order(StringComparer.Ordinal),
            await reader.ScanPagesAsync(new(KeyRange.All)).SelectMany(page => page.Items)
                .Select(item => item.KeyAsString()).ToListAsync());
        string commands = await server.ExecuteAsync("INFO", "commandstats");
        Assert.DoesNotContain("cmdstat_keys", commands);
        Assert.Matches(@"cmdstat_scan:calls=\d\d", commands);
    }

    [Theory]
    [InlineData("index", 0)]
    [InlineData(null, 9)]
    public async Task Hashes_become_JSON_and_skipped_keys_show_in_the_coverage(string? index, int maxScanKeys)
    {
        await using RedisServer server = await StartAsync();
        await server.ExecuteAsync("HSET", "k:a", "name", "\"é\"", "count", "2");
        await server.ExecuteAsync("RPUSH", "k:b", "1");
        await server.ExecuteAsync("SET", "k:c", "text");
        await server.ExecuteAsync("ZADD", "index", "0", "a", "0", "b", "0", "c");
        await using ConnectionMultiplexer own = await ConnectionMultiplexer.ConnectAsync(server.ConnectionString);
        RedisSourceOptions options =
            new() { KeyPrefix = "k:", Index = index, MaxScanKeys = maxScanKeys, HashesAsJson = true };
        await using (FederatedReader strict = SourceChecks.Mount(new RedisSource(options, own)))
        {
            await AssertNoFaultAsync(strict, "db/b", CoverageStatus.Unsupported, "db/c");
        }

        options.SkipOtherTypes = true;
        await using FederatedReader reader = SourceChecks.Mount(new RedisSource(options, own));
        FederatedPage page = await reader.ScanPageAsync(new(KeyRange.All));
        Assert.Equal(["""{"count":"2","name":"\"é\""}""", "text"], page.Items.Select(item => item.ValueAsString()));
        Assert.Equal(CoverageStatus.Filtered, Assert.Single(page.Coverage).Status);
        Assert.Equal(2, (await reader.ScanPageAsync(new(KeyRange.All) { KeysOnly = true })).Items.Count);
        Assert.True((await reader.ScanPageAsync(new(KeyRange.Prefix("db/c")))).Coverage.IsComplete);
        Assert.True(await reader.GetAsync("db/b") is { Found: false, IsAbsent: false });
        Assert.True((await reader.GetAsync("db/d")).IsAbsent);

        await own.GetDatabase().HashSetAsync("k:binary", "field", new byte[] { 0xFF });
        await own.GetDatabase().HashSetAsync(
            "k:huge", [.. Enumerable.Range(0, 10_001).Select(n => new HashEntry(n, n))]);
        await AssertNoFaultAsync(reader, "db/binary", CoverageStatus.Unsupported, "db/c");
        await AssertNoFaultAsync(reader, "db/huge", CoverageStatus.Unsupported, "db/c");
    }

    [Theory]
    [InlineData("~", "index", 0)]
    [InlineData("~", null, 9)]
    [InlineData("%R~", "index", 0)]
    public async Task Keys_that_the_ACL_hides_are_denied_and_never_absent(string right, string? index, int maxScanKeys)
    {
        await using RedisServer server = await StartAsync();
        await server.ExecuteAsync("ACL", "SETUSER", "reader", "on", ">test", $"{right}k:a*", $"{right}index", "&*",
            "+@read", "+@connection", "+info", "+subscribe", "+eval", "+evalsha", "+script|load");
        await server.ExecuteAsync("MSET", "k:a", "1", "k:b", "2");
        await server.ExecuteAsync("ZADD", "index", "0", "a", "0", "b");
        RedisSource source = new(new()
        {
            ConnectionString = $"{server.ConnectionString},user=reader,password=test",
            KeyPrefix = "k:",
            Index = index,
            MaxScanKeys = maxScanKeys,
            SkipOtherTypes = true,
        });
        await using FederatedReader reader = SourceChecks.Mount(source);

        Assert.Contains("ACL", Assert.Single(await source.CheckAsync()));
        await AssertNoFaultAsync(reader, "db/b", CoverageStatus.Denied, "db/a");
        Assert.Contains("hides a key", await source.ScanErrorAsync<AccessDeniedException>());
        Assert.Single((await reader.ScanPageAsync(new(KeyRange.Prefix("db/a")))).Items);

        await server.ExecuteAsync("ACL", "SETUSER", "reader", "-get");
        await Assert.ThrowsAsync<ReplicationException>(() => source.GetStringAsync("a"));
    }

    [Fact]
    public async Task Abandoned_scans_do_not_queue_up_in_the_server()
    {
        await using RedisServer server = await StartAsync();
        await using RedisSource source = Source(server, null, 9);
        await source.ValuesAsync();
        using CancellationTokenSource cancel = new();
        server.Signal(PosixSignals.Stop);
        Task scans = Task.WhenAll(Enumerable.Range(0, 20)
            .Select(_ => source.ScanPageAsync(default, default, 1, default, cancel.Token).AsTask()));
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => scans);
        server.Signal(PosixSignals.Continue);

        await source.GetAsync("a");

        Assert.Matches(@"cmdstat_scan:calls=\d,", await server.ExecuteAsync("INFO", "commandstats"));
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

    /// <summary>Gets a key often enough to open a circuit, and then a key that must still be served.</summary>
    private static async Task AssertNoFaultAsync(FederatedReader reader, string bad, CoverageStatus status, string good)
    {
        for (int i = 0; i < 10; i++)
        {
            FederatedValue value = await reader.GetAsync(bad, new(Partial: PartialResults.AllowAny));
            Assert.Equal(status, Assert.Single(value.Coverage).Status);
        }

        Assert.True((await reader.GetAsync(good)).Found);
    }

    private static Task<RedisServer> StartAsync(params string[] options) => RedisServer.StartNewAsync(options);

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
