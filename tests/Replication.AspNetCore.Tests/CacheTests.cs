using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using static Replication.AspNetCore.Tests.Waiting;

namespace Replication.AspNetCore.Tests;

[Collection(nameof(SharedCluster))]
[Trait("Size", "Large")]
public sealed class CacheTests(SharedCluster.Nodes cluster)
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task Reads_renew_a_sliding_entry_until_its_absolute_expiration(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        FakeTimeProvider time = new();
        int renewals = 0;
        KeyValueCache cache =
            new(new InterceptedStore(store) { AfterKeepAlive = _ => Task.FromResult(++renewals) }, "c/", time);
        await cache.SetAsync("a", [1], new() { SlidingExpiration = Hour, AbsoluteExpirationRelativeToNow = 2 * Hour });
        await cache.SetAsync("b", [2], new() { AbsoluteExpiration = time.GetUtcNow().ToOffset(Hour) + (2 * Hour) });
        Assert.Equal(Hour, (await store.KeepAliveAsync((await store.GetAsync("c/a")).LeaseId))?.Ttl);

        time.Advance((2 * Hour) - TimeSpan.FromTicks(1));
        await cache.RefreshAsync("a");
        Assert.Equal([1], await cache.GetAsync("a"));
        Assert.Equal([2], await cache.GetAsync("b"));
        time.Advance(TimeSpan.FromTicks(1));

        Assert.Equal((null, null, 2), (await cache.GetAsync("a"), await cache.GetAsync("b"), renewals));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            () => cache.SetAsync("a", [], new() { AbsoluteExpiration = time.GetUtcNow() }));
    }

    [Fact]
    public async Task Expired_entries_leave_the_store_and_a_set_replaces_the_expiration()
    {
        IKeyValueStore store = await cluster.ResetAsync(true);
        IServiceCollection services = new ServiceCollection().AddKeyedSingleton("cache", store);
        services.AddKeyValueCache(storeName: "cache");
        await using ServiceProvider provider = services.BuildServiceProvider();
        IDistributedCache cache = provider.GetRequiredService<IDistributedCache>();
        TimeSpan brief = TimeSpan.FromMilliseconds(1);
        cache.Set("", [1], new() { SlidingExpiration = brief });
        cache.Set("", []);
        cache.Set("long", [2], new() { AbsoluteExpiration = DateTimeOffset.MaxValue });
        cache.Set("sliding", [3], new() { SlidingExpiration = brief });
        cache.Set("absolute", [4], new() { AbsoluteExpirationRelativeToNow = brief });

        await UntilAsync(async () => await store.CountAsync() == 3); // One key is the quota's.

        Assert.Equal(0, cache.Get("")?.Length);
        Assert.Equal([2], cache.Get("long"));
        cache.Remove("long");
        cache.Refresh("long");
        await store.PutAsync("_cache/short", new byte[] { 1, 1 });
        Assert.Equal((null, null), (cache.Get("long"), cache.Get("short")));
    }
}
