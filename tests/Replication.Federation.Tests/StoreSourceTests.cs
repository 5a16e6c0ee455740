using Microsoft.Extensions.Time.Testing;
using Replication.Access;
using static Replication.Federation.Tests.FakeSource;

namespace Replication.Federation.Tests;

/// <summary>Federates real embedded stores.</summary>
public sealed class StoreSourceTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private LocalStore _eu = null!;
    private LocalStore _us = null!;

    public async ValueTask InitializeAsync()
    {
        (_eu, _us) = (await LocalStore.CreateInMemoryAsync(), await LocalStore.CreateInMemoryAsync());
        foreach (string key in "a b c".Split(' '))
        {
            await _eu.PutAsync(key, "old");
            await _us.PutAsync(key, "old");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _eu.DisposeAsync();
        await _us.DisposeAsync();
    }

    [Fact]
    public async Task The_documented_example_reads_both_stores()
    {
        (IKeyValueStore europe, IKeyValueStore america, IKeyValueStore americaStandby) = (_eu, _us, _us);
        using StringWriter output = new();
        await europe.PutAsync("42", "paid");

        await using FederatedReader reader = new(options =>
        {
            options.Region = "eu";
            options.AddSource("eu", StoreSource.Primary(europe), region: "eu");
            options.AddSource("us", StoreSource.Primary(america), region: "us");
            options.AddSource("us-copy", StoreSource.Standby(americaStandby), region: "eu");
            options.Mount("orders/eu/", "eu").Placement.Add("eu");
            options.Mount("orders/us/", "us", "us-copy").Required = false;
        });

        FederatedValue order = await reader.GetAsync("orders/eu/42"); // the key "42" in Europe

        FederatedReadOptions recent = new(ReadConsistency.Parse("bounded:2s"), PartialResults.AllowOptional);
        await foreach (FederatedPage page in reader.ScanPagesAsync(new(KeyRange.Prefix("orders/")), recent))
        {
            output.WriteLine($"{page.Items.Count} orders from {page.Coverage}");
        }

        Assert.Equal("paid", Text(order.Value));
        Assert.Matches("(?s)^7 orders.*'eu' at BoundedStaleness.*'us-copy' at BoundedStaleness", $"{output}");
        Assert.Equal("us", (await reader.GetAsync("orders/us/a")).Coverage.Single().Source);
        Assert.Equal(7, await reader.AsReader().EnumerateAsync(new RangeQuery(default) { Limit = 2 }).CountAsync());
    }

    [Fact]
    public async Task A_scan_stays_at_one_revision_per_store_and_reports_when_it_cannot()
    {
        await using FederatedReader reader = Open();
        RangeQuery query = new(KeyRange.All) { Limit = 1 };
        FederatedPage first = await reader.ScanPageAsync(query);
        long revision = (await _eu.PutAsync("b", "new")).Revision;
        Assert.Equal(("old", ReadLevel.Snapshot, first.Coverage[0].Position.Revision), await NextAsync(default));

        await _eu.CompactAsync(revision);
        Assert.Equal(("new", ReadLevel.Linearizable, revision), await NextAsync(default));
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => NextAsync(ReadConsistency.Parse("snapshot:1s")));
        Assert.Equal(StoreError.Compacted, error.Error);
        await Assert.ThrowsAsync<ArgumentException>(() => NextAsync(ReadConsistency.Snapshot(revision)));
        await Assert.ThrowsAsync<NotSupportedException>(
            () => reader.AsReader().ScanPageAsync(default, default, 1, ReadConsistency.Parse("snapshot:1m")).AsTask());

        async Task<(string, ReadLevel, long)> NextAsync(ReadConsistency level)
        {
            FederatedPage page = await reader.ScanPageAsync(query, level, first.ResumeToken);
            return (Text(page.Items[0].Value), page.Coverage[0].Level!.Value, page.Coverage[0].Position.Revision);
        }
    }

    [Fact]
    public async Task A_mount_that_was_only_read_ahead_does_not_pin_the_next_page()
    {
        TaskCompletionSource slow = new();
        FakeSource last = new();
        await using FederatedReader reader = new(options =>
        {
            options.TimeProvider = _time;
            options.AddSource("slow", new FakeSource("k") { Before = _ => slow.Task });
            options.AddSource("eu", StoreSource.Primary(_eu));
            options.AddSource("last", last);
            options.Mount("1/", "slow");
            options.Mount("2/", "eu");
            options.Mount("3/", "last");
        });
        RangeQuery query = new(KeyRange.All) { Limit = 1 };
        FederatedReadOptions partial = new(Partial: PartialResults.AllowAny);
        Task<FederatedPage> first = reader.ScanPageAsync(query, partial).AsTask();
        _time.Advance(TimeSpan.FromSeconds(1));
        await Wait.UntilAsync(() => last.Calls > 0);
        await _eu.PutAsync("a", "new");
        slow.SetResult();

        string? resume = (await first).ResumeToken;
        await _eu.PutAsync("a", "newest");
        FederatedPage second = await reader.ScanPageAsync(query, partial, resume);
        Assert.Equal("newest", Text(second.Items.Single().Value));
        Assert.Equal(ReadLevel.Linearizable, second.Coverage[^1].Level);
    }

    [Fact]
    public async Task A_session_spans_clusters_whose_stores_have_the_same_name()
    {
        await using FederatedReader reader = Open();
        SessionToken token = (await _eu.PutAsync("b", "new")).SessionToken;
        FederatedPage page = await reader.ScanPageAsync(new(KeyRange.All), ReadConsistency.Session(token));
        Assert.Equal([ReadLevel.Session, ReadLevel.Linearizable], page.Coverage.Select(entry => entry.Level));
        page = await reader.ScanPageAsync(new(KeyRange.All), ReadConsistency.Session(page.Coverage.SessionToken));
        Assert.Equal([ReadLevel.Session, ReadLevel.Session], page.Coverage.Select(entry => entry.Level));
    }

    [Fact]
    public async Task A_cache_follows_its_store_and_steps_aside_while_the_data_does_not_fit()
    {
        await using FederatedReader reader = Open(options =>
        {
            options.AddSource("cache", new WatchCache(_eu, maxBytes: 2000, timeProvider: _time));
            options.Mount("c/", "cache", "eu");
        });
        RangeQuery query = new(KeyRange.Prefix("c/")) { Reverse = true, Limit = 2 };
        await UntilAsync("cache", "c/c c/b c/a");
        Assert.Equal("eu", (await reader.GetAsync("c/a", ReadConsistency.LeaseLinearizable)).Coverage[0].Source);
        await _eu.PutAsync("a", "new");
        await _eu.DeleteAsync(Bytes("b"));
        await UntilAsync("cache", "c/c c/a");
        Assert.Equal("new", Text((await reader.GetAsync("c/a", ReadConsistency.Eventual)).Value));

        await _eu.PutAsync("d", new string('x', 2000));
        await UntilAsync("eu", "c/d c/c c/a");
        await _eu.PutAsync("d", "small");
        await UntilAsync("cache", "c/d c/c c/a");

        async Task UntilAsync(string source, string keys)
        {
            using CancellationTokenSource patience = new(TimeSpan.FromSeconds(60));
            while (await reader.ScanPagesAsync(query, ReadConsistency.Eventual).ToListAsync() is var pages
                && (pages[0].Coverage[0].Source != source
                    || string.Join(' ', pages.SelectMany(page => page.Items).Select(item => Text(item.Key))) != keys))
            {
                _time.Advance(TimeSpan.FromMinutes(1));
                await Task.Delay(5, patience.Token);
            }
        }
    }

    [Fact]
    public async Task A_cache_is_excluded_if_it_would_copy_any_restricted_key()
    {
        await using FederatedReader reader = Open(options =>
        {
            options.Region = "us";
            options.AddSource("cache", new WatchCache(_eu), region: "eu");
            options.Mount("c/", "cache", "eu");
            options.Mount("c/private/", "eu").Placement.Add("eu");
        });
        PlannedSource excluded = reader.Explain("c/a", ReadConsistency.Eventual).Single().Excluded.Single();
        Assert.Equal(("cache", "a residency rule forbids a copy in its region"), (excluded.Source, excluded.Reason));
    }

    [Fact]
    public async Task A_cache_drops_its_copy_when_a_new_policy_forbids_it()
    {
        const string Policy = "version: 1\nrules: [{principals: ['*'], stores: [kv], allow: [read]}]\n";
        await using AccessController access = new(AccessPolicy.Parse(Policy));
        WatchCache cache = new(_eu);
        await using FederatedReader reader = Open(options =>
        {
            (options.Region, options.Access) = ("us", access);
            options.AddSource("cache", cache);
            options.Mount("c/", "cache");
        });
        await cache.LoadAsync();
        access.Update(AccessPolicy.Parse(Policy + "residency: [{stores: [kv], prefixes: [c/a], placement: [eu]}]"));
        await _eu.PutAsync("a", "new");
        await Assert.ThrowsAsync<KeyValueStoreException>(async () =>
        {
            await Wait.UntilAsync(async () => await cache.GetStringAsync("a", ReadConsistency.Eventual) != "old");
        });
    }

    private FederatedReader Open(Action<FederationOptions>? configure = null) => new(options =>
    {
        options.TimeProvider = _time;
        options.AddSource("eu", StoreSource.Primary(_eu), "eu");
        options.AddSource("us", StoreSource.Primary(_us), "us");
        options.Mount("eu/", "eu");
        options.Mount("us/", "us");
        configure?.Invoke(options);
    });
}
