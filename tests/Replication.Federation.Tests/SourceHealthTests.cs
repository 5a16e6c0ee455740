using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using static Replication.Federation.Tests.FakeSource;

namespace Replication.Federation.Tests;

/// <summary>What counts against a source, and what callers and the log learn of it, on a fake clock.</summary>
public sealed class SourceHealthTests : IDisposable
{
    private static readonly FederatedReadOptions AllowAny = new(Partial: PartialResults.AllowAny);

    private readonly FakeTimeProvider _time = new();
    private readonly Warnings _log = new();
    private readonly FakeSource _far = new("k");
    private FakeSource _near = new("k");

    public void Dispose() => _log.Dispose();

    [Theory]
    [InlineData(null, "eventual", "near")]
    [InlineData(0.5, "eventual", "near")]
    [InlineData(0.5, "bounded:100ms", "far")]
    [InlineData(60.0, "eventual", "far")]
    public async Task A_measured_copy_that_lags_ranks_behind_a_current_one(double? lag, string level, string source)
    {
        _near.Lag = lag is { } seconds ? TimeSpan.FromSeconds(seconds) : null;
        await using FederatedReader reader = Open();
        Assert.Equal(source, await SourceAsync(reader, level));
    }

    [Fact]
    public async Task A_bound_that_a_measured_copy_cannot_prove_does_not_count_against_it()
    {
        TimeSpan? staleness = null;
        _near = new("k")
        {
            Lag = TimeSpan.Zero,
            Capabilities = new(ScanSupport.Forward, ReadLevel.BoundedStaleness),
            Distort = page => page with { Staleness = staleness },
        };
        await using FederatedReader reader = Open();
        for (int i = 0; i < 10; i++)
        {
            Assert.Equal("far", (await ScanAsync()).Source);
        }

        staleness = TimeSpan.FromSeconds(1);
        Assert.True(await ScanAsync() is { Source: "near", Staleness.TotalSeconds: 1 });
        Assert.Empty(_log.Causes);

        async Task<CoverageEntry> ScanAsync() =>
            (await reader.ScanPageAsync(new(KeyRange.All), ReadConsistency.Parse("bounded:2s"))).Coverage[0];
    }

    [Fact]
    public async Task Omitted_keys_fail_no_read_and_never_look_complete()
    {
        _near = new("k") { Distort = page => page with { Omission = "it hides rows" } };
        await using FederatedReader reader = Open();
        Assert.True(await reader.ScanPageAsync(new(KeyRange.All)) is
        { Count: 1, Coverage: { IsComplete: false } and [{ Status: CoverageStatus.Filtered }] });
        Assert.True(await reader.GetAsync("m/other") is { IsAbsent: false, Coverage: [{ Reason: "it hides rows" }] });
        Assert.True((await reader.GetAsync("m/k")).Coverage.IsComplete);
    }

    [Fact]
    public async Task The_log_has_each_cause_once_a_minute()
    {
        await using FederatedReader reader = Open();
        string[] causes = ["session 1 ended", "session 22 ended", "login refused", "login refused"];
        foreach (string cause in causes.Concat(causes).Append("login refused"))
        {
            _near.Before = _ => throw new ReplicationException("See the log.", new IOException(cause));
            await SourceAsync(reader);
            _time.Advance(TimeSpan.FromSeconds(11));
        }

        Assert.Equal(["session 1 ended", "login refused", "login refused"], _log.Causes);
    }

    [Fact]
    public async Task A_standby_that_refuses_strong_reads_serves_them_right_after_its_promotion()
    {
        _far.Before = Fail;
        _near.Before = _ => throw new NotPrimaryException("Standby.", [new("http://127.0.0.1:1")]);
        await using FederatedReader reader = Open();
        for (int i = 0; i < 10; i++)
        {
            await reader.GetAsync("m/k", AllowAny);
        }

        _near.Before = _ => Task.CompletedTask;
        Assert.Equal("near", await SourceAsync(reader));
        Assert.Single(_log.Causes);
    }

    [Fact]
    public async Task Time_that_a_read_spent_in_the_queue_does_not_count_against_a_working_source()
    {
        (TaskCompletionSource first, TaskCompletionSource sent) = (new(), new());
        _near.Before = _ => first.Task;
        await using FederatedReader reader = new(options =>
        {
            (options.TimeProvider, options.LoggerFactory) = (_time, _log);
            options.AddSource("near", _near).MaxConcurrency = 1;
            options.Mount("m/", "near");
        });
        Task served = reader.GetAsync("m/k").AsTask();
        Task<FederatedValue> queued = reader.GetAsync("m/k", AllowAny).AsTask();
        _near.Before = level => sent.TrySetResult() ? Hang(level) : Task.CompletedTask;
        _time.Advance(TimeSpan.FromSeconds(2));
        first.SetResult();
        await Task.WhenAll(served, sent.Task);
        _time.Advance(TimeSpan.FromSeconds(1));

        Assert.Equal(CoverageStatus.TimedOut, (await queued).Coverage[0].Status);
        Assert.DoesNotContain("failed", reader.Explain("m/k")[0].Steps[0].Reason);
        Assert.Empty(_log.Causes);
    }

    [Theory]
    [InlineData(PartialResults.AllowAny, null)]
    [InlineData(PartialResults.AllowStale, 2.0)]
    public async Task The_timeouts_of_hung_mounts_do_not_add_up(PartialResults partial, double? deadline)
    {
        FakeSource[] hung = [.. Enumerable.Range(0, 8).Select(_ => new FakeSource { Before = Hang })];
        await using FederatedReader reader = new(options =>
        {
            options.TimeProvider = _time;
            options.AddSource("near", _near);
            foreach ((int i, FakeSource source) in hung.Index())
            {
                // The first mount surrounds all others, so it has many segments.
                options.AddSource($"{i}", source);
                options.Mount(i == 0 ? "" : $"{i}/", $"{i}");
                options.Mount($"{i}a/", "near");
            }
        });
        FederatedReadOptions read =
            new(Partial: partial) { Deadline = deadline is { } seconds ? TimeSpan.FromSeconds(seconds) : null };
        Task<FederatedPage> scan = reader.ScanPageAsync(new(KeyRange.All), read).AsTask();
        _time.Advance(TimeSpan.FromSeconds(0.3));
        await Wait.UntilAsync(() => hung.All(source => source.Calls > 0));
        _time.Advance(TimeSpan.FromSeconds(deadline is null ? 3 : 1.6));

        FederatedPage page = await scan.WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(hung.Select((_, i) => $"{i}a/k"), page.Items.Select(item => Text(item.Key)));
        Assert.Equal(8, page.Coverage.Where(each => each.Status == CoverageStatus.TimedOut)
            .DistinctBy(each => each.Mount).Count());
        Assert.All(hung, source => Assert.Equal(1, source.Calls));
    }

    private static async Task<string?> SourceAsync(FederatedReader reader, string level = "linearizable") =>
        (await reader.GetAsync("m/k", ReadConsistency.Parse(level))).Coverage.Single().Source;

    private FederatedReader Open() => new(options =>
    {
        (options.TimeProvider, options.Region, options.LoggerFactory) = (_time, "eu", _log);
        options.AddSource("far", _far, "us");
        options.AddSource("near", _near, "eu");
        options.Mount("m/", "far", "near");
    });

    private sealed class Warnings : ILoggerFactory, ILogger
    {
        public ConcurrentQueue<string> Causes { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => logLevel == LogLevel.Warning;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => Causes.Enqueue(exception!.GetBaseException().Message);

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
            // It owns nothing.
        }
    }
}
