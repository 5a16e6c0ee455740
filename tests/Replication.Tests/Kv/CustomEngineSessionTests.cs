using Replication.Tests.Kv.Revisions;

namespace Replication.Tests.Kv;

public sealed class CustomEngineSessionTests
{
    [Fact]
    public async Task Scans_counts_and_sessions_work_without_revisions()
    {
        await using TestCluster cluster = new(TestCluster.InMemory(1))
        {
            Engines = new RevisionGateTests.CustomEngines(),
        };
        await cluster.StartAllAsync();
        IKeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(TestCluster.Store).WithSession();
        for (int i = 0; i < 5; i++)
        {
            await store.PutAsync($"k/{i}", "v");
        }

        Assert.Equal(0, (await store.PutAsync("other", "v")).Revision);
        Assert.Equal(ReadLevel.Linearizable, (await store.GetAsync("other")).Level);
        Assert.Equal(5, await store.CountAsync("k/"));
        RangeQuery reverse = new(KeyRange.Prefix("k/")) { Limit = 2, Reverse = true, KeysOnly = true };
        Assert.Equal(
            ["k/4", "k/3", "k/2", "k/1", "k/0"],
            await store.EnumerateAsync(reverse)
                .Select(item => item.KeyAsString() + item.ValueAsString()).ToListAsync());
    }
}
