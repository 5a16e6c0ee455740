using System.Runtime.CompilerServices;
using Microsoft.Extensions.Time.Testing;
using static Replication.Federation.Tests.FakeSource;

namespace Replication.Federation.Tests;

/// <summary>A cache's staleness bound, against a real store whose watch or reads can be cut.</summary>
public sealed class CacheStalenessTests : IAsyncLifetime
{
    private static readonly ReadConsistency Bound = ReadConsistency.Parse("bounded:2s");

    private readonly FakeTimeProvider _time = new();
    private LocalStore _store = null!;
    private Line _line = null!;
    private WatchCache _cache = null!;
    private FederatedReader _reader = null!;

    public async ValueTask InitializeAsync()
    {
        _store = await LocalStore.CreateInMemoryAsync();
        await _store.PutAsync("c/k", "old");
        _cache = new(_line = new() { Store = _store }, "c/", timeProvider: _time);
        _reader = new(options =>
        {
            options.TimeProvider = _time;
            options.AddSource("cache", _cache);
            options.AddSource("store", StoreSource.Primary(_store)).Timeout = TimeSpan.FromMinutes(10);
            options.Mount("c/", "cache", "store").SourcePrefix = "c/";
        });
        await UntilCacheServesAsync("old");
    }

    public async ValueTask DisposeAsync()
    {
        await _reader.DisposeAsync();
        await _store.DisposeAsync();
    }

    [Fact]
    public async Task The_cache_of_an_idle_store_stays_within_the_bound()
    {
        _time.Advance(TimeSpan.FromHours(1));
        await UntilCacheServesAsync("old");
        await _store.PutAsync("outside", "the prefix");
        _time.Advance(TimeSpan.FromSeconds(5));
        await UntilCacheServesAsync("old");
        Assert.Empty(await _cache.CheckAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_cache_that_misses_a_write_never_understates_its_staleness(bool isWholeLineCut)
    {
        (_line.HoldsChanges, _line.FailsReads) = (true, isWholeLineCut);
        await _store.PutAsync("c/k", "new");
        for (int seconds = 1; seconds <= 5; seconds++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            await SampleTwiceAsync();
            KeyValueReadResult read = await _cache.GetAsync(Bytes("c/k"), ReadConsistency.ConsistentPrefix);
            Assert.Equal("old", Text(read.Value));
            Assert.True(read.Staleness >= TimeSpan.FromSeconds(seconds), $"{read.Staleness} after {seconds} s");
        }

        var refusal = await Assert.ThrowsAsync<KeyValueStoreException>(
            async () => await _cache.GetAsync(Bytes("c/k"), Bound));
        Assert.Equal(StoreError.TooStale, refusal.Error);
        Assert.Equal("new", Text((await _reader.GetAsync("c/k", ReadConsistency.ConsistentPrefix)).Value));
        Assert.Single(await _cache.CheckAsync());

        (_line.HoldsChanges, _line.FailsReads) = (false, false);
        await UntilCacheServesAsync("new");
    }

    [Fact]
    public async Task After_a_promotion_the_cache_proves_nothing_from_the_lost_history_and_loads_again()
    {
        await using LocalStore promoted = await LocalStore.CreateInMemoryAsync();
        await promoted.PutAsync("c/k", "promoted");
        _line.Store = promoted;
        _time.Advance(TimeSpan.FromSeconds(3));
        await SampleTwiceAsync();
        await Assert.ThrowsAsync<KeyValueStoreException>(async () => await _cache.GetAsync(Bytes("c/k"), Bound));

        _line.HoldsChanges = true;
        _time.Advance(TimeSpan.FromMinutes(1));
        await Wait.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return _line.Watched == promoted;
        });
        _line.HoldsChanges = false;
        await UntilCacheServesAsync("promoted");
    }

    [Fact]
    public async Task A_cache_of_partitions_merges_them_and_is_as_stale_as_the_one_furthest_behind()
    {
        await using LocalStore other = await LocalStore.CreateInMemoryAsync();
        await other.PutAsync("c/a", "other");
        await using WatchCache cache =
            new("c/", 1 << 20, _time, _ => Task.FromResult<IReadOnlyList<IKeyValueHistory>>([_line, other]));
        await cache.LoadAsync();
        await Wait.UntilAsync(() => cache.Lag is not null);
        KeyValuePage page = await cache.ReadRangeAsync(new(KeyRange.Prefix("c/")), Bound);
        Assert.Equal(["c/a", "c/k"], page.Items.Select(item => Text(item.Key)));
        Assert.Equal(0, page.Revision);

        _line.FailsReads = true;
        _time.Advance(TimeSpan.FromSeconds(5));
        await other.PutAsync("c/a", "changed");
        await Wait.UntilAsync(async () => await cache.GetStringAsync("c/a", ReadConsistency.Eventual) == "changed");
        Assert.True(cache.Lag >= TimeSpan.FromSeconds(5));
    }

    // The second sample starts only after the first has been used.
    private async Task SampleTwiceAsync()
    {
        int target = _line.Reads + 2;
        await Wait.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(100));
            return _line.Reads >= target;
        });
    }

    private Task UntilCacheServesAsync(string value) => Wait.UntilAsync(async () =>
    {
        _time.Advance(TimeSpan.FromMilliseconds(100));
        FederatedValue read = await _reader.GetAsync("c/k", Bound);
        return read.Coverage is [{ Source: "cache", Level: ReadLevel.BoundedStaleness, Staleness.TotalSeconds: <= 2 }]
            && Text(read.Value) == value;
    });

    private sealed class Line : IKeyValueHistory
    {
        private int _reads;

        public required LocalStore Store { get; set; }

        public LocalStore? Watched { get; private set; }

        public bool HoldsChanges { get; set; }

        public bool FailsReads { get; set; }

        public int Reads => _reads;

        public ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency level,
            CancellationToken token) => Store.ScanPageAsync(from, to, limit, level, token);

        public ValueTask<KeyValuePage> ReadRangeAsync(RangeQuery query, ReadConsistency level, CancellationToken token)
        {
            Interlocked.Increment(ref _reads);
            return FailsReads ? throw new IOException("The line is cut.") : Store.ReadRangeAsync(query, level, token);
        }

        public async IAsyncEnumerable<ChangeBatch> WatchAsync(
            ChangeQuery query, [EnumeratorCancellation] CancellationToken token)
        {
            Watched = Store;
            await foreach (ChangeBatch batch in
                Watched.WatchAsync(query with { ProgressInterval = TimeSpan.FromMilliseconds(10) }, token))
            {
                while (HoldsChanges)
                {
                    await Task.Delay(5, token);
                }

                yield return batch;
            }
        }

        public ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency level, CancellationToken token) =>
            throw new NotSupportedException();

        public ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken token) =>
            throw new NotSupportedException();
    }
}
