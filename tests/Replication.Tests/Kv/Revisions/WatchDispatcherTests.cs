using Replication.Groups.Resources;
using Replication.Kv.Watching;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

/// <summary>Steps a dispatcher by hand, so that its costs can be counted.</summary>
public sealed class WatchDispatcherTests : IAsyncLifetime
{
    private readonly List<StoreWatch> _listed = [];
    private TestCluster _cluster = null!;
    private KeyValueStore _store = null!;
    private int _wakes;

    private WatchSet Set { get; set; } = null!;

    private WatchDispatcher Dispatcher => Set.Dispatcher;

    public async ValueTask InitializeAsync()
    {
        _cluster = await StoreClusters.StartWithLittleMemoryAsync();
        _store = await _cluster.KvAsync();
        await WriteAsync(1, _ => "start");
        Set = new(new(_store.Replica, () => { }) { StepBytes = 4096, MaxQueued = 64 }, () => _wakes++);
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [Fact]
    public async Task Idle_watches_are_neither_woken_nor_examined_and_share_one_progress_mark()
    {
        for (int i = 0; i < 4000; i++)
        {
            Add(i % 2 == 0 ? KeyRange.Key($"{i}/a") : new KeyRange($"{i}/a", $"{i}/m"));
        }

        Drain();
        int wakes = _wakes;
        long last = await WriteAsync(100, i => $"{i * 40}/z");
        Set.BeginRound(_listed);
        Set.FindLagging(_listed);

        Assert.Equal((wakes, 0, last), (_wakes, _listed.Count, Set.Position.Revision));
        Assert.InRange(Dispatcher.Visits, 100, 100 * 60);
    }

    [Fact]
    public async Task The_applier_skips_exactly_the_recent_revisions_that_no_range_contains()
    {
        Random random = new(3);
        StoreWatch[] watches =
        [
            Add(new KeyRange("980", "")),
            .. Enumerable.Range(0, 30).Select(_ => random.Next(100, 950))
                .Select(from => Add(new KeyRange($"{from}", $"{from + random.Next(1, 25)}"))),
        ];
        for (int i = 0; i < 150; i++)
        {
            Drain();
            long chunk = _store.Replica.Head!.TailChunk;
            string[] keys = [$"{random.Next(100, 1000)}", $"{random.Next(100, 1000)}/"];
            await (i % 2 == 0 ? (Task)WriteAsync(2, at => keys[at]) : WriteTogetherAsync(keys));
            bool isWatched =
                keys.Any(key => watches.Any(watch => watch.Keys.Range.Contains(KeyRange.Key(key).From.Span)));

            bool hasSkipped = Dispatcher.TrySkipUnwatched();

            Assert.Equal(!isWatched && chunk == _store.Replica.Head!.TailChunk, hasSkipped);
            Assert.Equal(hasSkipped, Dispatcher.Horizon!.Position == Dispatcher.Feed.FindEnd().End);
        }

        async Task WriteTogetherAsync(string[] keys)
        {
            await _store.RunAsync([.. keys.Select(key => Put(key, "value"))]);
            await _store.ReadAsync("start");
        }
    }

    [Fact]
    public async Task Watches_that_resume_together_share_a_pass()
    {
        await WriteAsync(500, _ => "busy");
        await WriteAsync(100, i => $"{i}");
        StoreWatch[] watches = [.. Enumerable.Range(0, 100).Select(i => Add(KeyRange.Key($"{i}"), after: 2 + (4 * i)))];

        Drain();

        Assert.All(watches, watch => Assert.Single(Seen(watch)));
        Assert.InRange(Dispatcher.ScannedBytes, 1, 2 * _store.Replica.Head!.HistoryBytes);
    }

    [Fact]
    public async Task Watches_share_a_change_but_not_its_previous_value()
    {
        StoreWatch[] watches = [Add(KeyRange.All), Add(KeyRange.Key("start")), Add(KeyRange.All, withPrevious: true)];
        Drain();
        await WriteAsync(1, _ => "start");
        Set.BeginRound(_listed);

        SharedChange[] changes = [.. watches.Select(watch => Assert.Single(watch.Take().Events))];

        Assert.Same(changes[0], changes[1]);
        Assert.Equal([false, false, true], changes.Select(shared => shared.Change.Previous is not null));
    }

    [Fact]
    public async Task A_batch_counts_only_delivered_bytes_and_ends_with_its_round()
    {
        ChangeQuery query = new(KeyRange.Key("0")) { MaxBytes = 6 * (101 + KeyValuePage.ItemOverheadBytes) };
        StoreWatch watch = Set.Add(query, Dispatcher.Feed.FindEnd().End, state: null);
        Drain();
        long last = await WriteAsync(300, i => $"{i % 30}");
        Set.BeginRound(_listed);
        await WriteAsync(1, _ => "0");
        Dispatcher.Follow();

        Assert.Equal(new(query.MaxBytes, 6), watch.Peek());
        Assert.True(watch.Take() is { Events.Length: 6, HasMore: true });
        WatchBatch rest = watch.Take();
        Assert.Equal((4, last), (rest.Events.Length, rest.Position.Revision));
    }

    [Fact]
    public async Task A_stalled_watch_gives_its_memory_to_others_and_loses_nothing()
    {
        CallAllowance memory = _store.Replica.Environment.Requests.WatchQueues;
        long others = memory.LimitOf(CallPriority.Essential) - (60 * WatchMatch.MemoryBytes);
        memory.Add(others);
        StoreWatch stalled = Add(KeyRange.Key("a")), active = Add(KeyRange.Key("b"));
        stalled.IsPaused = true;
        await WriteAsync(200, _ => "a");
        Drain();
        Assert.Equal(memory.LimitOf(CallPriority.Essential), memory.UsedBytes);

        await WriteAsync(30, _ => "b");
        Set.BeginRound(_listed);
        Assert.Equal(30, active.Take().Events.Length);
        Set.FindLagging(_listed);
        Assert.Same(stalled, Assert.Single(_listed));
        stalled.IsPaused = false;
        Drain();

        Assert.Equal(Enumerable.Range(3, 200), Seen(stalled).Select(change => (int)change.Revision));
        Assert.Equal(others, memory.UsedBytes);
    }

    [Fact]
    public async Task Random_ranges_that_come_and_go_get_what_the_change_feed_has()
    {
        Random random = new(7);
        List<(StoreWatch Watch, long After)> open = [];
        for (int i = 0; i < 150; i++)
        {
            string[] keys = [.. Enumerable.Range(0, 3).Select(_ => $"{random.Next(10, 50)}").Order()];
            await _store.RunAsync([.. keys.Distinct().Select(key => Put(key, $"{i}"))]);
            long after = random.NextInt64(1, _store.Replica.Head!.Revision + 1);
            open.Add((Add(new KeyRange(keys[0], i % 9 == 0 ? "" : keys[1]), after, withPrevious: true), after));
            Dispatcher.CatchUp();
            if (i % 3 == 2)
            {
                int closed = random.Next(open.Count);
                open[closed].Watch.Dispose();
                open.RemoveAt(closed);
                RunRound();
            }
        }

        await _store.ReadAsync("start");
        Drain();
        foreach ((StoreWatch watch, long after) in open)
        {
            ChangeQuery query = new(watch.Keys.Range) { FromRevision = after + 1, IncludePrevious = true };
            Assert.Equal(Show((await _store.ReadChangesAsync(query)).Changes), Show(Seen(watch)));
        }
    }

    private static List<KeyValueChange> Seen(StoreWatch watch) => (List<KeyValueChange>)watch.State!;

    private StoreWatch Add(KeyRange keys, long after = 2, bool withPrevious = false) => Set.Add(
        new(keys) { IncludePrevious = withPrevious }, Dispatcher.Feed.Find(after, _store.Replica.Head!),
        new List<KeyValueChange>());

    private async Task<long> WriteAsync(int count, Func<int, string> keyOf)
    {
        await Task.WhenAll(Enumerable.Range(0, count).Select(i => _store.SetAsync(keyOf(i), new byte[100])));
        return (await _store.ReadAsync("start")).Revision;
    }

    private void RunRound()
    {
        Set.BeginRound(_listed);
        _listed.ForEach(watch => Seen(watch).AddRange(watch.Take().ToChangeBatch().Changes));
    }

    private void Drain()
    {
        do
        {
            RunRound();
        }
        while (Dispatcher.CatchUp() || _listed.Count > 0);
    }
}
