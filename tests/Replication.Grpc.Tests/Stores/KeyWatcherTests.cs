using Replication.Kv;

namespace Replication.Grpc.Tests.Stores;

public sealed class KeyWatcherTests : SingleNodeTest
{
    [Fact]
    public async Task A_change_costs_nothing_for_the_watchers_of_other_keys()
    {
        const int Watchers = 200;
        KeyValueStore store = Host.KeyValueStore("kv");
        StorePosition start = (await store.PutAsync("start", "")).Position;
        Task<long[]>[] watchers = [.. Enumerable.Range(0, Watchers).Select(i => WatchAsync(store, $"{i}", start, 1))];

        for (int i = 0; i < Watchers; i++)
        {
            Assert.Equal((await store.PutAsync($"{i}", "")).Revision, Assert.Single(await watchers[i]));
        }

        Assert.InRange(store.WatcherVisits, 1, 5 * Watchers);
    }

    [Fact]
    public async Task Watchers_of_nearly_equal_keys_miss_nothing_while_they_come_and_go()
    {
        const int Writes = 150;
        string[] keys = ["a", "a\0", "a\0\0", "a\u0001", "aa", "b"];
        KeyValueStore store = Host.KeyValueStore("kv");
        StorePosition start = (await store.PutAsync("start", "")).Position;

        await Task.WhenAll(keys.Select(key => Task.Run(async () =>
        {
            Task<long[]>[] watchers = [WatchAsync(store, key, start, Writes), WatchAsync(store, key, start, Writes)];
            List<long> written = [];
            while (written.Count < Writes)
            {
                written.Add((await store.PutAsync(key, "")).Revision);
            }

            Assert.All(await Task.WhenAll(watchers), seen => Assert.Equal(written, seen));
        })));
    }

    private static Task<long[]> WatchAsync(KeyValueStore store, string key, StorePosition after, int changes) => store
        .WatchAsync(new ChangeQuery(KeyRange.Key(key)).ContinueAfter(after)).SelectMany(batch => batch.Changes)
        .Select(change => change.Item.ModRevision).Take(changes).ToArrayAsync().AsTask()
        .WaitAsync(LoopbackCluster.Patience);
}
