using Microsoft.Extensions.Time.Testing;
using Replication.Access;
using static Replication.Federation.Tests.FakeSource;

namespace Replication.Federation.Tests;

/// <summary>Source choice, hedging, isolation, residency and coverage, on a fake clock.</summary>
public sealed class RoutingTests
{
    private static readonly SourceCapabilities Weak = new(ScanSupport.Forward, ReadLevel.Eventual);
    private static readonly ReadConsistency WithFallback = ReadConsistency.Parse("linearizable,eventual");
    private static readonly FederatedReadOptions AllowAny = new(Partial: PartialResults.AllowAny);

    private readonly FakeTimeProvider _time = new();
    private FakeSource _near = new("k");
    private FakeSource _far = new("k");

    [Fact]
    public async Task The_nearest_source_that_has_the_level_serves()
    {
        _near = new("k") { Capabilities = Weak };
        await using FederatedReader reader = Open();
        Assert.Equal("near", await SourceAsync(reader, ReadConsistency.Eventual));
        Assert.Equal("far", await SourceAsync(reader, ReadConsistency.Parse("bounded:2s")));
        Assert.Equal("far", await SourceAsync(reader, WithFallback));
        Assert.Equal("it serves only Eventual", reader.Explain("both/k").Single().Excluded.Single().Reason);

        Assert.Equal(CoverageStatus.Unsupported, (await FailureAsync(reader.GetAsync("near/k"))).Status);
        RangeQuery reverse = new(KeyRange.Prefix("near/")) { Reverse = true };
        Assert.Contains("no reverse scans", (await FailureAsync(reader.ScanPageAsync(reverse, WithFallback))).Reason);
        Assert.Equal(1, _near.Calls);
    }

    [Fact]
    public async Task Without_regions_latency_decides_and_is_measured_again()
    {
        _far.Before = _ =>
        {
            _time.Advance(TimeSpan.FromMilliseconds(80));
            return Task.CompletedTask;
        };
        await using FederatedReader reader = Open(region: null);
        for (int round = 1; round <= 2; round++)
        {
            await ReadAsync(reader, 10);
            Assert.Equal(round, _far.Calls);
            _time.Advance(TimeSpan.FromSeconds(10));
        }
    }

    [Fact]
    public async Task Slow_reads_are_hedged_within_the_budget_and_the_loser_is_canceled()
    {
        await using FederatedReader reader = Open();
        await ReadAsync(reader, 50);
        _near.Before = Hang;
        for (int hedges = 0; hedges < 2; hedges++)
        {
            Task<FederatedValue> slow = reader.GetAsync("both/k").AsTask();
            Assert.Equal(hedges, _far.Calls);
            _time.Advance(TimeSpan.FromMilliseconds(1));
            Assert.True(await slow is { Found: true, Coverage: [{ Source: "far", IsHedged: true }] });
            Assert.True(_near.LastToken.IsCancellationRequested);
        }

        Task<FederatedValue> unhedged = reader.GetAsync("both/k").AsTask();
        _time.Advance(TimeSpan.FromSeconds(3));
        Assert.True(await unhedged is { Found: true, Coverage: [{ Source: "far", IsHedged: false }] });
    }

    [Theory]
    [InlineData("weaker", 0)]
    [InlineData("abroad", 0)]
    [InlineData("failing", 1)]
    public async Task A_hedge_cannot_lower_the_level_break_residency_or_fail_the_read(string other, int calls)
    {
        _far = other == "weaker" ? new() { Capabilities = Weak } : new() { Before = Fail };
        await using FederatedReader reader = Open(mount => mount.Placement.UnionWith(other == "abroad" ? ["EU"] : []));
        await ReadAsync(reader, 50);
        TaskCompletionSource release = new();
        _near.Before = _ => release.Task;
        Task<string?> read = SourceAsync(reader, WithFallback);

        // Without a synchronization context, the timers' continuations run before Advance returns.
        await Task.Run(() => _time.Advance(TimeSpan.FromSeconds(1)));
        release.SetResult();
        Assert.Equal(("near", calls), (await read, _far.Calls));
    }

    [Fact]
    public async Task A_hung_source_is_limited_times_out_opens_its_circuit_and_recovers()
    {
        _near.Before = level => level == ReadLevel.Linearizable ? Hang(level) : Task.CompletedTask;
        await using FederatedReader reader = Open();
        Task<CoverageEntry>[] hung = [.. Enumerable.Range(0, 5).Select(_ => FailureAsync(reader.GetAsync("near/k")))];
        Assert.Contains("queue are full", (await FailureAsync(reader.GetAsync("near/k"))).Reason);
        Assert.Equal("far", await SourceAsync(reader));

        _time.Advance(TimeSpan.FromSeconds(3));
        Assert.All(await Task.WhenAll(hung), entry => Assert.Equal(CoverageStatus.TimedOut, entry.Status));
        Assert.Contains("circuit is open", (await FailureAsync(reader.GetAsync("near/k"))).Reason);
        Assert.Equal(5, _near.Calls);
        Assert.Equal(ReadLevel.Eventual, (await reader.GetAsync("near/k", WithFallback)).Result.Level);

        _near.Before = _ => Task.CompletedTask;
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal("near", await SourceAsync(reader));
        Assert.Equal("near", await SourceAsync(reader));
    }

    [Fact]
    public async Task Scans_that_hang_or_open_their_circuit_do_not_stop_gets()
    {
        await using FederatedReader reader = Open();
        for (int round = 0; round < 2; round++)
        {
            _near.Before = Hang;
            Task scans = Task.WhenAll(Enumerable.Range(0, 5).Select(_ => ScanAsync()));
            _near.Before = _ => Task.CompletedTask;
            Assert.True((await reader.GetAsync("near/k")).Found);
            _time.Advance(TimeSpan.FromSeconds(3));
            await scans;
        }

        Assert.Contains("circuit is open", (await ScanAsync()).Reason);
        Assert.True((await reader.GetAsync("near/k")).Found);

        Task<CoverageEntry> ScanAsync() => FailureAsync(reader.ScanPageAsync(new(KeyRange.Prefix("near/"))));
    }

    [Fact]
    public async Task Cancellations_and_denials_neither_open_the_circuit_nor_reach_a_copy()
    {
        await using FederatedReader reader = Open();
        for (int i = 0; i < 8; i++)
        {
            using CancellationTokenSource cancel = new();
            _near.Before = Hang;
            Task read = reader.GetAsync("both/k", AllowAny, cancel.Token).AsTask();
            await cancel.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => read);
            _near.Before = _ => throw new AccessDeniedException("No.");
            Assert.Equal(CoverageStatus.Denied, (await FailureAsync(reader.GetAsync("both/k", WithFallback))).Status);
        }

        Assert.Equal((16, 0), (_near.Calls, _far.Calls));
    }

    [Fact]
    public async Task A_failed_source_is_left_out_only_on_request_and_never_looks_empty()
    {
        _near.Before = _far.Before = level => level == ReadLevel.Linearizable ? Fail(level) : Task.CompletedTask;
        await using FederatedReader reader = Open(mount => mount.Required = false);
        FederatedReadOptions optional = new(Partial: PartialResults.AllowOptional);
        Assert.DoesNotContain("secret", (await FailureAsync(reader.GetAsync("both/k"))).Reason);
        await FailureAsync(reader.GetAsync("near/k", optional));
        Assert.True(await reader.GetAsync("both/k", optional) is
        { Found: false, IsAbsent: false, Coverage: [{ Status: CoverageStatus.Missing, Level: null }] });
        Assert.True(await reader.GetAsync("near/k", new(Partial: PartialResults.AllowStale)) is
        { Found: true, Coverage: [{ Status: CoverageStatus.Stale, Level: ReadLevel.Eventual }] });
        Assert.Throws<ArgumentException>(() => reader.ScanAsync(KeyRange.All, AllowAny));
    }

    [Theory]
    [InlineData("level")]
    [InlineData("order")]
    [InlineData("empty")]
    [InlineData("staleness")]
    public async Task A_response_that_breaks_the_contract_is_a_failure(string fault)
    {
        _near = new("a", "b")
        {
            Capabilities = new(ScanSupport.Forward, ReadLevel.BoundedStaleness),
            Distort = page => fault switch
            {
                "level" => page with { Level = ReadLevel.Eventual },
                "order" => page with { Items = [.. page.Items.Reverse()] },
                "empty" => page with { Items = [], HasMore = true },
                _ => page with { Staleness = TimeSpan.FromSeconds(3) },
            },
        };
        await using FederatedReader reader = Open();
        await FailureAsync(reader.ScanPageAsync(new(KeyRange.Prefix("near/")), ReadConsistency.Parse("bounded:2s")));
        Assert.Equal(1, _near.Calls);
    }

    [Fact]
    public async Task No_fallback_reads_a_misplaced_copy()
    {
        _near.Before = Fail;
        await using FederatedReader reader = Open(mount => mount.Placement.Add("eu"));
        Assert.False((await reader.GetAsync("both/k", new(WithFallback, PartialResults.AllowStale))).Found);
        Assert.Equal(0, _far.Calls);
    }

    [Theory]
    [InlineData("eu", "eu", true)]
    [InlineData("eu", "us", false)]
    [InlineData("eu", null, false)]
    [InlineData("us", "eu", false)]
    [InlineData(null, "eu", false)]
    public async Task Egress_needs_the_reader_and_the_caller_in_the_region(string? own, string? caller, bool allowed)
    {
        await using FederatedReader reader = Open(mount => mount.Egress.Add("eu"), own);
        FederatedValue value = await reader.GetAsync("both/k", AllowAny with { Principal = new() { Region = caller } });
        Assert.Equal(allowed ? CoverageStatus.Ok : CoverageStatus.Denied, value.Coverage.Single().Status);
        Assert.Equal(allowed ? 1 : 0, _near.Calls + _far.Calls);

        Principal forwarded = new() { Region = caller, Gateway = new() { Region = "us" } };
        Assert.False((await reader.GetAsync("both/k", AllowAny with { Principal = forwarded })).Found);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_source_that_lags_or_refuses_the_readers_credentials_ranks_last(bool lags)
    {
        _near.Before = _ => throw (lags
            ? new KeyValueStoreException(StoreError.TooStale, "Behind.")
            : new AccessDeniedException("Expired.") { IsUnauthenticated = true });
        await using FederatedReader reader = Open();
        await ReadAsync(reader, 3);
        Assert.Equal((1, 3), (_near.Calls, _far.Calls));
    }

    private static async Task<string?> SourceAsync(FederatedReader reader, ReadConsistency level = default) =>
        (await reader.GetAsync("both/k", level)).Coverage.Single().Source;

    private static async Task<CoverageEntry> FailureAsync<T>(ValueTask<T> read) =>
        (await Assert.ThrowsAsync<FederatedReadException>(read.AsTask)).Failure;

    private static async Task ReadAsync(FederatedReader reader, int count)
    {
        for (int i = 0; i < count; i++)
        {
            await SourceAsync(reader);
        }
    }

    private FederatedReader Open(Action<MountOptions>? configure = null, string? region = "eu") => new(options =>
    {
        (options.TimeProvider, options.Region) = (_time, region);
        options.AddSource("far", _far, "us");
        SourceOptions near = options.AddSource("near", _near, "eu");
        (near.MaxConcurrency, near.MaxQueue) = (5, 0);
        options.Mount("near/", "near");
        MountOptions both = options.Mount("both/", "far", "near");
        configure?.Invoke(both);
    });
}
