using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Testing.Conformance.Stores;

/// <summary>The change feed and watches.</summary>
internal static class WatchCases
{
    public static void AddTo(Action<string, Func<IKeyValueStore, Task>> add)
    {
        add("The change feed returns whole revisions in order", FeedAsync);
        add("A watch delivers past and new changes, and reports progress", WatchAsync);
        add("A revision larger than a message is delivered whole", LargeRevisionAsync);
    }

    private static async Task FeedAsync(IKeyValueStore store)
    {
        StorePosition first = (await store.RunAsync(Put("a", "1"), Put("b", "2"))).Position;
        await store.RunAsync(Delete("a"), Put("b", ""));
        await store.SetAsync("c", "3");

        ChangeQuery query = AllChanges with { FromRevision = 2, MaxBytes = 1, IncludePrevious = true };
        ChangeBatch batch = await store.ReadChangesAsync(query);
        Expect.Equal(("2:a=1 2:b=2", 2L, true), (Show(batch.Changes), batch.Revision, batch.HasMore));
        Expect.Equal((first.Timestamp, first.HistoryId), (batch.Changes[0].Timestamp, batch.Changes[0].Origin));
        batch = await store.ReadChangesAsync(query.ContinueAfter(batch.Position));
        Expect.Equal("3:-a(a=1) 3:b=(b=2)", Show(batch.Changes));
        batch = await store.ReadChangesAsync(new ChangeQuery(KeyRange.Key("a")).ContinueAfter(first));
        Expect.Equal(("3:-a", 4L, false), (Show(batch.Changes), batch.Revision, batch.HasMore));
        Expect.That(await store.ReadChangesAsync(query.ContinueAfter(batch.Position)) is { Changes: [], Revision: 4 });
        await InvalidAsync(() => store.ReadChangesAsync(query with { FromRevision = -1 }).AsTask());
        await InvalidAsync(() => store.ReadChangesAsync(query with { MaxBytes = 0 }).AsTask());
        await InvalidAsync(() => store.WatchAsync(query with { ProgressInterval = -Hour }).FirstAsync().AsTask());
    }

    private static async Task WatchAsync(IKeyValueStore store)
    {
        ChangeQuery query = new(KeyRange.Prefix("a"));
        await using IAsyncEnumerator<ChangeBatch> live = store.Watch(query);
        Expect.That(await live.NextAsync() is { Changes: [], Revision: 1 });
        await store.RunAsync(Put("a", "1"), Put("ab", "2"), Put("b", "3"));
        Expect.Equal("2:a=1 2:ab=2", Show((await live.NextAsync()).Changes));

        await using IAsyncEnumerator<ChangeBatch> past = store.Watch(new(KeyRange.Key("a"))
        {
            FromRevision = 2,
            IncludePrevious = true,
            ProgressInterval = TimeSpan.FromMilliseconds(10),
        });
        Expect.That(await past.NextAsync() is { Changes: [], Revision: 1 });
        await store.SetAsync("b", "4");
        await store.RunAsync(DeleteRange(KeyRange.All));
        Expect.Equal("4:-a 4:-ab", Show((await live.NextAsync()).Changes));
        Expect.Equal("2:a=1 4:-a(a=1)", Show(await past.ThroughAsync(4)));
        await store.SetAsync("b", "5");
        Expect.Equal("", Show(await past.ThroughAsync(5)));

        using CancellationTokenSource stop = new();
        await using IAsyncEnumerator<ChangeBatch> idle = store.WatchAsync(query).GetAsyncEnumerator(stop.Token);
        await idle.NextAsync();
        Task waiting = idle.NextAsync();
        await stop.CancelAsync();
        await Expect.ThrowsAsync<OperationCanceledException>(() => waiting);
    }

    private static async Task LargeRevisionAsync(IKeyValueStore store)
    {
        await Task.WhenAll(Enumerable.Range(0, 5).Select(i => store.SetAsync($"{i}", new byte[1 << 20])));
        long revision = (await store.RunAsync(DeleteRange(KeyRange.All))).Revision;
        ChangeQuery query = AllChanges with { FromRevision = revision, IncludePrevious = true };
        await using IAsyncEnumerator<ChangeBatch> watch = store.Watch(query);
        await watch.NextAsync();
        foreach (ChangeBatch batch in new[] { await watch.NextAsync(), await store.ReadChangesAsync(query) })
        {
            Expect.Equal(5 << 20, batch.Changes.Sum(change => change.Previous?.Value.Length));
        }
    }
}
