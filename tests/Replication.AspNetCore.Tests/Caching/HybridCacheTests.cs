using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using static Replication.AspNetCore.Tests.Waiting;

namespace Replication.AspNetCore.Tests.Caching;

/// <summary>HybridCache as a client. Each call runs on a new instance, which has only the store to go by.</summary>
[Collection(nameof(SharedCluster))]
public sealed class HybridCacheTests(SharedCluster.Nodes cluster) : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow) { AutoAdvanceAmount = TimeSpan.FromTicks(1) };
    private readonly KeyValueCacheOptions _options = new() { MaxEntries = 16, MaxLifetime = Hour };
    private IKeyValueStore _store = null!;

    private KeyValueCache Cache => new(_store, timeProvider: _time, options: _options);

    public async ValueTask InitializeAsync() => _store = await cluster.ResetAsync(remote: false);

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task An_invalidation_outlasts_entries_that_were_set_with_a_longer_maximum_lifetime()
    {
        _options.MaxLifetime = 10 * Hour;
        await SetAsync("a", "tag");
        await SetAsync("b", "other");
        _options.MaxLifetime = Hour;
        await RemoveByTagAsync("tag");

        _time.Advance(9 * Hour);

        Assert.Equal((null, "b"), (await GetAsync("a", "tag"), await GetAsync("b", "other")));
        Assert.Equal(new(Found: true, Lease: null), await _store.GetExpiryAsync("_cache/__MSFT_HCT__tag"));
    }

    [Fact]
    public async Task A_full_cache_takes_invalidations_and_does_not_fail_its_callers()
    {
        await SetAsync("a", "tag");
        await CacheQuotaTests.FillAsync(Cache, "k");

        await SetAsync("b", "other");
        Assert.Equal(("a", null), (await GetAsync("a", "tag"), await GetAsync("b", "other")));
        await RemoveByTagAsync("tag");

        Assert.Null(await GetAsync("a", "tag"));
    }

    [Fact]
    public async Task Merged_invalidations_stay_in_force_and_leave_room_for_entries()
    {
        await SetAsync("old", "tag0");
        await SetAsync("untagged");
        for (int tag = 0; tag < 40; tag++)
        {
            await RemoveByTagAsync($"tag{tag}");
        }

        await SetAsync("new", "tag0");

        Assert.False((await _store.GetAsync("_cache/__MSFT_HCT__tag0")).Found);
        Assert.InRange(await _store.CountAsync("_cache/__MSFT_HCT__"), 1, _options.MaxEntries);
        Assert.Equal((null, "new"), (await GetAsync("old", "tag0"), await GetAsync("new", "tag0")));

        // HybridCache does not wait for its read of the tag *, so the test reads it.
        Assert.Null(await Cache.GetAsync("__MSFT_HCT__*"));
        Assert.Equal("untagged", await GetAsync("untagged"));
    }

    private async Task SetAsync(string key, params string[] tags)
    {
        await using ServiceProvider instance = NewInstance();
        await instance.GetRequiredService<HybridCache>()
            .SetAsync(key, key, new() { Expiration = TimeSpan.FromDays(100) }, tags);
    }

    private async Task<string?> GetAsync(string key, params string[] tags)
    {
        await using ServiceProvider instance = NewInstance();
        return await instance.GetRequiredService<HybridCache>().GetOrCreateAsync(
            key, _ => ValueTask.FromResult<string?>(null),
            new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData }, tags);
    }

    private async Task RemoveByTagAsync(string tag)
    {
        await using ServiceProvider instance = NewInstance();
        await instance.GetRequiredService<HybridCache>().RemoveByTagAsync(tag);
    }

    private ServiceProvider NewInstance() => new ServiceCollection().AddSingleton<TimeProvider>(_time)
        .AddSingleton(_store).AddKeyValueCache(options: _options).AddHybridCache().Services.BuildServiceProvider();
}
