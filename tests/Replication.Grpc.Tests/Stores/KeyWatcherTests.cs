namespace Replication.Grpc.Tests.Stores;

public sealed class KeyWatcherTests : SingleNodeTest
{
    [Fact]
    public async Task Watchers_of_nearly_equal_keys_miss_nothing_while_they_come_and_go()
    {
        const int Writes = 150;
        string[] keys = ["a", "a\0", "a\0\0", "a\u0001", "aa", "b"];
        KeyValueStore store = Host.KeyValueStore("kv");
        StorePosition start = (await store.PutAsync("start", "")).Position;

        await Task.WhenAll(keys.Select(key => Task.Run(async () =>
        {
            KeyRange one = KeyRange.Key(key);
            Task<long[]>[] watchers = [WatchAsync(store, one, start, Writes), WatchAsync(store, one, start, Writes)];
            List<long> written = [];
            while (written.Count < Writes)
            {
                written.Add((await store.PutAsync(key, "")).Revision);
            }

            Assert.All(await Task.WhenAll(watchers), seen => Assert.Equal(written, seen));
        })));
    }

    [Fact]
    public async Task A_change_wakes_every_range_that_contains_its_key()
    {
        byte[] alphabet = [0, 1, 2, 255];
        byte[][] keys = [.. alphabet.SelectMany(a => alphabet.Select(b => new[] { a, b }).Prepend([a]))];
        KeyValueStore store = Host.KeyValueStore("kv");
        StorePosition start = (await store.PutAsync("start", "")).Position;
        var watches = keys.Prepend([])
            .SelectMany((from, i) => keys.Skip(i).Append([]).Select(to => new KeyRange { From = from, To = to }))
            .Select(range => (Range: range, Changes: store.WatchAsync(new ChangeQuery(range).ContinueAfter(start))
                .SelectMany(batch => batch.Changes).GetAsyncEnumerator())).ToArray();
        Task<bool>[] next = [.. watches.Select(watch => watch.Changes.MoveNextAsync().AsTask())];

        foreach (byte[] key in keys)
        {
            long revision = (await store.PutAsync(key, key)).Revision;
            foreach (int i in Enumerable.Range(0, watches.Length).Where(i => watches[i].Range.Contains(key)))
            {
                Assert.True(await next[i].WaitAsync(Wait.Patience));
                Assert.Equal(revision, watches[i].Changes.Current.Revision);
                next[i] = watches[i].Changes.MoveNextAsync().AsTask();
            }
        }
    }

    private static Task<long[]> WatchAsync(KeyValueStore store, KeyRange keys, StorePosition at, int changes) => store
        .WatchAsync(new ChangeQuery(keys).ContinueAfter(at)).SelectMany(batch => batch.Changes)
        .Select(change => change.Item.ModRevision).Take(changes).ToArrayAsync().AsTask()
        .WaitAsync(Wait.Patience);
}
