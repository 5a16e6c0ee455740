using System.Diagnostics;
using Replication.Federation.Redis;

namespace Replication.SystemTests.Databases;

public sealed class RedisStalenessTests
{
    private static readonly ReadConsistency Loose = ReadConsistency.Parse("bounded:10m");
    private static readonly ReadConsistency Tight = ReadConsistency.Parse("bounded:1s");

    [Fact]
    public Task A_paused_replica_never_understates_its_staleness() => FallBehindAsync(isCut: false);

    [Fact]
    [Trait("Size", "Full")]
    public Task A_replica_whose_link_is_cut_never_understates_its_staleness() => FallBehindAsync(isCut: true);

    [Fact]
    [Trait("Size", "Full")]
    public async Task The_replica_of_an_idle_primary_stays_current_only_while_the_primary_responds()
    {
        await using RedisServer primary = await RedisServer.StartNewAsync("--repl-ping-replica-period", "3600");
        await using RedisServer replica = await RedisServer.StartReplicaAsync(primary.Port);
        await using RedisSource source = Source(replica, primary);
        await source.GetAsync("a", ReadConsistency.ConsistentPrefix);
        Assert.Empty(await source.CheckAsync());
        await Task.Delay(2 * Tight.MaxStaleness);
        await UntilAsync(async () => await TryGetAsync(source, Tight) is not null && source.Lag == TimeSpan.Zero);

        await primary.KillAsync();
        await Task.Delay(2 * Tight.MaxStaleness);
        Assert.Null(await TryGetAsync(source, Tight));
        Assert.Contains("primary cannot be read", Assert.Single(await source.CheckAsync()));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task Offsets_are_compared_only_within_one_history()
    {
        await using RedisServer primary = await RedisServer.StartNewAsync();
        await using RedisServer first = await RedisServer.StartReplicaAsync(primary.Port);
        await using RedisServer second = await RedisServer.StartReplicaAsync(primary.Port);
        await using RedisSource promoted = Source(first, primary), follower = Source(second, primary, first);
        await UntilAsync(async () => await TryGetAsync(promoted, Loose) is not null);

        // The promoted server's offset overtakes that of the primary, whose next write it lacks.
        await first.ExecuteAsync("REPLICAOF", "NO", "ONE");
        await first.ExecuteAsync("SET", "a", new string('x', 10_000));
        await primary.ExecuteAsync("SET", "a", "lost");
        await UntilAsync(async () => await TryGetAsync(promoted, Loose) is null);
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => promoted.GetStringAsync("a"));
        Assert.Contains("does not follow", Assert.Single(await promoted.CheckAsync()));

        await primary.KillAsync();
        await second.ExecuteAsync("REPLICAOF", "127.0.0.1", $"{first.Port}");
        await UntilAsync(async () => await TryGetAsync(promoted, Tight) is { Level: ReadLevel.Linearizable });
        await UntilAsync(async () => await TryGetAsync(follower, Tight) is { Value.Length: 10_000 });

        await second.ExecuteAsync("CONFIG", "SET", "replica-read-only", "no");
        Assert.Null(await TryGetAsync(follower, Loose));
    }

    private static async Task FallBehindAsync(bool isCut)
    {
        await using RedisServer primary = await RedisServer.StartNewAsync();
        await using DatabaseProxy link = new(primary.Port);
        await primary.ExecuteAsync("SET", "a", "old");
        await using RedisServer replica = await RedisServer.StartReplicaAsync(link.Port);
        await using RedisSource source = Source(replica, primary);
        await UntilAsync(async () => await TryGetAsync(source, Loose) is { Level: ReadLevel.BoundedStaleness });

        if (isCut)
        {
            link.Forget();
        }
        else
        {
            await replica.ExecuteAsync("CLIENT", "PAUSE", "600000", "WRITE");
        }

        await primary.ExecuteAsync("SET", "a", "new");
        Stopwatch sinceWrite = Stopwatch.StartNew();
        for (TimeSpan missing = default; missing <= Tight.MaxStaleness; await Task.Delay(50))
        {
            missing = sinceWrite.Elapsed;
            KeyValueReadResult read = await source.GetAsync("a", Loose);
            Assert.Equal("old", read.ValueAsString());
            Assert.InRange(read.Staleness!.Value, missing, Loose.MaxStaleness);
            KeyValuePage page = await source.ScanPageAsync(default, default, 9, ReadConsistency.ConsistentPrefix);
            Assert.InRange(page.Staleness!.Value, missing, Loose.MaxStaleness);
        }

        Assert.Null(await TryGetAsync(source, Tight));
        await UntilAsync(() => source.Lag > Tight.MaxStaleness);

        await replica.ExecuteAsync(isCut ? ["CLIENT", "KILL", "TYPE", "master"] : ["CLIENT", "UNPAUSE"]);
        await UntilAsync(async () => (await TryGetAsync(source, Tight))?.ValueAsString() == "new");
    }

    private static async Task<KeyValueReadResult?> TryGetAsync(RedisSource source, ReadConsistency level)
    {
        try
        {
            return await source.GetAsync("a", level);
        }
        catch (ReplicationException e) when (
            e is KeyValueStoreException { Error: StoreError.TooStale } || e.Message.Contains("loading"))
        {
            return null;
        }
    }

    private static RedisSource Source(RedisServer replica, params RedisServer[] primaries) => new(new()
    {
        ConnectionString = replica.ConnectionString,
        PrimaryConnectionString = string.Join(',', primaries.Select(primary => primary.ConnectionString)),
        MaxScanKeys = 9,
    });
}
