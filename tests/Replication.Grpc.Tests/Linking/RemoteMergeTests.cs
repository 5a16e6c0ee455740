using Replication.Geo;

namespace Replication.Grpc.Tests.Linking;

public sealed class RemoteMergeTests : TwoSiteTest
{
    [Fact]
    public async Task Remote_clients_merge_writes_and_a_refused_get_does_not_affect_concurrent_ones()
    {
        ReadConsistency either = ReadConsistency.Linearizable.WithFallback(ReadConsistency.ConsistentPrefix);
        await Task.WhenAll(East.Store.PutAsync("own", "1"), West.Store.PutAsync("own", "2"));
        await Site.RetryAsync(() => West.Links.CreateActiveActiveAsync(
            new("m", East.Address, [new("m", MergeType.Register), new("m/count", MergeType.Counter)])
            {
                Target = West.Address,
            }));
        await West.Links.PauseAsync("m");
        foreach (Site site in new[] { East, West })
        {
            await site.Store.PutAsync("m", new string(site == East ? 'e' : 'w', 1 << 20));
            await site.Store.IncrementAsync("m/count", 21);
        }

        await West.Links.ResumeAsync("m");
        await Wait.UntilAsync(async () => await East.Store.GetStringAsync("m/count", either) == "42"
            && await East.Links.ReadConflictsAsync().AnyAsync());
        MergeConflict conflict = Assert.Single(await East.Links.ReadConflictsAsync().ToArrayAsync());
        Assert.Equal((East.Id, 1 << 20), (conflict.Loser.ClusterId, conflict.Loser.Value.Length));

        await Task.WhenAll(Enumerable.Range(0, 40).Select(async i =>
        {
            (string key, bool isMerged) = i % 2 == 0 ? ("m/count", true) : ("own", false);
            Assert.Equal(isMerged, (await East.Store.GetAsync(key, either)).Level != ReadLevel.Linearizable);
            var error = (KeyValueStoreException?)await Record.ExceptionAsync(() => East.Store.GetStringAsync(key));
            Assert.Equal(isMerged ? StoreError.NotMergeable : null, error?.Error);
        }));
        var refusal = await Assert.ThrowsAsync<KeyValueStoreException>(() => East.Store.PutStringAsync("m/count", "1"));
        Assert.Equal(StoreError.NotMergeable, refusal.Error);
    }
}
