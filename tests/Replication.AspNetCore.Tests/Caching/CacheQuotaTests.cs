using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Replication.Caching;
using Replication.Stores;
using static Replication.AspNetCore.Tests.Waiting;

namespace Replication.AspNetCore.Tests.Caching;

[Collection(nameof(SharedCluster))]
[Trait("Size", "Large")]
public sealed class CacheQuotaTests(SharedCluster.Nodes cluster)
{
    [Fact]
    public async Task Concurrent_instances_stay_within_one_quota_and_can_use_all_of_it()
    {
        KeyValueCacheOptions options = new() { MaxEntries = 12 };
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        KeyValueCache[] caches =
            [new(store, options: options), new(await cluster.ResetAsync(remote: true), options: options)];

        bool[] stored = await Task.WhenAll(Enumerable.Range(0, 30).Select(id => TrySetAsync(caches[id % 2], $"k{id}")));

        Assert.InRange(stored.Count(each => each), 1, 12);
        Assert.Equal(stored.Count(each => each), await store.CountAsync("_cache/k"));
        await FillAsync(caches[0], "kk");
        Assert.Equal(12, await store.CountAsync("_cache/k"));
    }

    [Fact]
    public async Task Credit_from_before_a_count_adds_nothing()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        KeyValueCacheOptions options = new() { MaxBytes = 256_000, MaxEntries = 1000 };
        KeyValueCache first = new(store, options: options), second = new(store, options: options);
        await first.SetAsync("a", []);

        await second.SetAsync("b", new byte[256_000 - (2 * 18)]);

        await Assert.ThrowsAsync<CacheFullException>(() => first.SetAsync("c", []));
    }

    [Fact]
    public async Task A_full_cache_replaces_entries_and_never_keeps_an_outdated_value()
    {
        // An entry costs its key of 8 bytes, a header of 10 and its value.
        KeyValueCache cache =
            new(await cluster.ResetAsync(remote: true), options: new() { MaxEntries = 2, MaxBytes = 2 * (18 + 100) });
        await cache.SetAsync("a", new byte[100]);
        await cache.SetAsync("b", new byte[50]);

        await Assert.ThrowsAsync<CacheFullException>(() => cache.SetAsync("c", []));
        await cache.SetAsync("b", new byte[100]);
        await cache.SetAsync("a", new byte[99]);
        Assert.Equal((99, 100, null), (cache.Get("a")?.Length, cache.Get("b")?.Length, cache.Get("c")));

        await Assert.ThrowsAsync<CacheFullException>(() => cache.SetAsync("b", new byte[102]));
        Assert.Null(await cache.GetAsync("b"));
        await cache.SetAsync("c", new byte[101]);
    }

    [Fact]
    public async Task Replaced_and_expired_entries_give_their_room_back()
    {
        KeyValueCache cache = new(await cluster.ResetAsync(remote: false), options: new() { MaxEntries = 2 });
        for (int i = 0; i < 5; i++)
        {
            await cache.SetAsync("a", []);
        }

        await cache.SetAsync("b", [], new() { SlidingExpiration = TimeSpan.FromSeconds(1) });

        await UntilAsync(() => TrySetAsync(cache, "c"));
        Assert.Null(await cache.GetAsync("b"));
    }

    [Fact]
    public async Task An_unlimited_quota_is_reserved_in_small_parts()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        KeyValueCache cache = new(store, options: new() { MaxEntries = long.MaxValue, MaxBytes = long.MaxValue });

        await cache.SetAsync("a", []);

        KeyValueItem ledger = await store.EnumerateAsync("_cache/_replication-quota/").SingleAsync();
        Assert.Equal(new(1024, 4 << 20), CacheLedger.Decode(ledger).Granted);
    }

    [Fact]
    public async Task Every_entry_ends_at_the_maximum_lifetime()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        FakeTimeProvider time = new();
        KeyValueCache cache = new(store, "c/", time, new() { MaxLifetime = 2 * Hour });
        await cache.SetAsync("none", []);
        await cache.SetAsync("long", [], new() { AbsoluteExpiration = DateTimeOffset.MaxValue });
        await cache.SetAsync("sliding", [], new() { SlidingExpiration = Hour });
        string[] keys = ["none", "long", "sliding"];

        Assert.Equal(
            [2 * Hour, 2 * Hour, Hour],
            await Task.WhenAll(keys.Select(async key => (await store.GetExpiryAsync($"c/{key}")).Lease!.Value.Ttl)));
        time.Advance((2 * Hour) - TimeSpan.FromTicks(1));
        Assert.All(keys, key => Assert.NotNull(cache.Get(key)));
        time.Advance(TimeSpan.FromTicks(1));
        Assert.All(keys, key => Assert.Null(cache.Get(key)));
    }

    [Fact]
    public async Task Entries_of_release_0_5_are_read_and_counted()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        await store.PutAsync("tenant1a", Convert.FromHexString("0100FFFFFFFFFFFFFF7F2A"));
        KeyValueCache cache = new(store, "tenant1", options: new() { MaxEntries = 2, AllowPrefixOverlap = true });

        Assert.Equal([42], await cache.GetAsync("a"));
        Assert.Equal(1, await FillAsync(cache, "k"));
    }

    [Theory]
    [InlineData("cache-spread", "c/")]
    [InlineData("cache-tagged", "{c}/")]
    public async Task The_partitions_share_the_quota(string name, string prefix)
    {
        PartitionedStore store = await cluster.CreatePartitionedAsync(name, 2);
        KeyValueCache cache = new(prefix, HelperSources.Of(store), null, new() { MaxEntries = 4 });

        for (int id = 0; id < 12; id++)
        {
            await TrySetAsync(cache, $"k{id}");
        }

        Assert.Equal(4, await store.CountAsync($"{prefix}k"));
    }

    [Fact]
    public void The_ledger_keeps_its_format()
    {
        const string Stored = "01000000000000000000" + "0000000000000001" + "0000000000000002" + "0000000000000003"
            + "0000000000000004" + "FFFFFFFFFFFFFFFB" + "0000000000000006";
        CacheLedger ledger = new(1, new(2, 3), new(4, -5), 6);

        Assert.Equal(Stored, Convert.ToHexString(ledger.Encode()));
        Assert.Equal(ledger, CacheLedger.Decode(new KeyValueItem { Value = Convert.FromHexString(Stored) }));
    }

    [Fact]
    public async Task Bad_arguments_are_refused()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);

        Assert.Throws<ArgumentException>("prefix", () => new KeyValueCache(store, "tenant1"));
        Assert.Throws<ArgumentException>("prefix", () => new ServiceCollection().AddKeyValueCache(prefix: ""));
        Assert.Throws<ArgumentException>("key", () => new KeyValueCache(store).Remove("_replication-quota/0"));
        Assert.All(
            [new() { MaxBytes = 0 }, new() { MaxEntries = -1 }, new() { MaxLifetime = TimeSpan.FromDays(366) }],
            (KeyValueCacheOptions options) =>
                Assert.Throws<ArgumentOutOfRangeException>(() => new KeyValueCache(store, options: options)));
    }

    /// <summary>Adds entries until one is refused, and returns their number.</summary>
    internal static async Task<int> FillAsync(IDistributedCache cache, string start)
    {
        int count = 0;
        while (await TrySetAsync(cache, $"{start}{count}"))
        {
            Assert.InRange(++count, 1, 100);
        }

        return count;
    }

    private static async Task<bool> TrySetAsync(IDistributedCache cache, string key)
    {
        try
        {
            await cache.SetAsync(key, [1]);
            return true;
        }
        catch (CacheFullException)
        {
            return false;
        }
    }
}
