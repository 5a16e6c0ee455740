using Replication.Hosting;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Epochs;

/// <summary>A key's version never stands for two of its writes.</summary>
public sealed class VersionTests
{
    private static readonly byte[] Key = "k"u8.ToArray();

    [Fact]
    public async Task No_write_after_a_quorum_recovery_has_the_version_of_a_lost_one()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        await WriteAsync(await cluster.KvAsync(), 1);
        InMemoryFileSystem survivor = cluster.DiskOf(1).CrashClone();
        LogIndex[] lost = await WriteAsync(await cluster.KvAsync(), 20);
        await cluster.StopAllAsync();

        QuorumRecovery.Execute(survivor, ClusterId, "test");
        await cluster.StartNodeAsync(1, survivor);

        LogIndex[] later = await WriteAsync(await cluster.KvAsync(), 20);
        Assert.Empty(lost.Intersect(later));
        await cluster.StopAllAsync();
        await cluster.StartNodeAsync(1, survivor);
        Assert.Equal(later[^1], await AssertConditionsAsync(await cluster.KvAsync(), lost));
    }

    [Fact]
    public async Task No_version_of_one_cluster_matches_another_write_in_the_other()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        LogIndex[] earlier = await WriteAsync(east.Store, 30);
        await west.FollowAsync(east);
        LogIndex copied = (await west.Store.GetAsync(Key, ReadConsistency.ConsistentPrefix)).Version;
        Assert.DoesNotContain(copied, earlier[..^1]);
        east.IsCutOff = true;
        LogIndex[] lost = await WriteAsync(east.Store, 10);

        await west.Links.FailoverAsync(Site.Link);

        Assert.Equal(copied, (await west.Store.GetAsync(Key)).Version);
        Assert.Empty(earlier.Concat(lost).Intersect(await WriteAsync(west.Store, 30)));
        await AssertConditionsAsync(west.Store, [.. earlier, .. lost]);
    }

    [Fact]
    public async Task Every_kind_of_read_gives_the_same_version_in_a_later_epoch()
    {
        await using Sites sites = new();
        Site site = await sites.AddAsync("east");
        KeyValueStore store = site.Store;
        await site.Links.RaiseEpochAsync(2);
        long revision = (await store.PutAsync("k", "1")).Revision;
        LogIndex version = (await store.GetAsync(Key)).Version;
        RangeQuery all = new(KeyRange.All);
        ReadConsistency past = ReadConsistency.Snapshot(revision);
        List<LogIndex> seen = [(await store.ReadRangeAsync(all)).Items[0].Version];
        TransactionResult read = await store.CommitAsync(new KeyValueTransaction().Then(TxnOperation.Get(Key)));
        KeyValueWriteResult batch = await store.WriteAsync(new KeyValueBatch().Get(Key).Put(Key, Key).Get(Key));
        ChangeBatch feed =
            await store.ReadChangesAsync(new(KeyRange.All) { FromRevision = revision, IncludePrevious = true });

        seen.AddRange(
            read.Results[0].Items[0].Version, batch.Operations[0].Version, feed.Changes[0].Item.Version,
            feed.Changes[1].Previous!.Value.Version, (await store.GetAsync(Key, past)).Version,
            (await store.ReadRangeAsync(all, past)).Items[0].Version);

        Assert.All(seen, each => Assert.Equal(version, each));
        Assert.Equal((await store.GetAsync(Key)).Version, batch.Operations[2].Version);
        Assert.NotEqual(batch.Id.Index, batch.Operations[2].Version);
    }

    private static async Task<LogIndex[]> WriteAsync(KeyValueStore store, int count)
    {
        LogIndex[] versions = new LogIndex[count];
        for (int i = 0; i < count; i++)
        {
            await store.PutAsync("k", $"{i}");
            versions[i] = (await store.GetAsync(Key)).Version;
        }

        return versions;
    }

    // Returns the version that matches.
    private static async Task<LogIndex> AssertConditionsAsync(KeyValueStore store, LogIndex[] stale)
    {
        LogIndex current = (await store.GetAsync(Key)).Version;
        foreach (LogIndex version in stale.Append(current))
        {
            KeyValueWriteResult result = await store.WriteAsync(new KeyValueBatch().RequireVersion(Key, version));
            Assert.Equal(version == current ? WriteOutcome.Committed : WriteOutcome.ConditionFailed, result.Outcome);
        }

        return current;
    }
}
