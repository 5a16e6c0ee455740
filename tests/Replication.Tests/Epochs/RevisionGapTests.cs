using Replication.Geo;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Tests.Backup;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.Salvage;

namespace Replication.Tests.Epochs;

[Trait("Size", "Large")]
public sealed class RevisionGapTests : BackupTestBase
{
    private const long Step = RevisionGaps.Step;

    [Fact]
    public async Task A_failover_skips_the_lost_revisions_and_readers_continue_from_the_cut()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        StorePosition cut = (await east.Store.PutAsync("k", "kept")).Position;
        await west.FollowAsync(east);
        await using var watch = west.Store.WatchAsync(new ChangeQuery(KeyRange.All).ContinueAfter(cut))
            .SelectMany(batch => batch.Changes).GetAsyncEnumerator();
        Task<bool> seen = watch.MoveNextAsync().AsTask();
        east.IsCutOff = true;
        long lost = await PutAsync(east.Store);

        Assert.Equal(cut.Revision, (await west.Links.FailoverAsync(Site.Link)).Cut);

        Assert.Equal(lost + Step, await PutAsync(west.Store));
        await AssertNoMatchAsync(west.Store, lost);
        Assert.True(await seen);
        Assert.Equal(lost + Step, watch.Current.Revision);
        Assert.Equal("kept", await west.Store.GetStringAsync("k", ReadConsistency.Snapshot(cut.Revision)));

        await FailBackAsync(east, west);
        Assert.Equal(1, Assert.Single(east.Store.Replica.Head!.Geo.Reports).Changes);
        await east.Links.SwitchoverAsync(Site.Link);
        Assert.Equal(lost + Step + 1, await PutAsync(east.Store));
    }

    [Fact]
    public async Task Failovers_back_and_forth_never_share_a_revision()
    {
        await using Sites sites = new();
        (Site primary, Site other) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        List<long> revisions = [await PutAsync(primary.Store)];
        await other.FollowAsync(primary);
        for (int round = 0; round < 4; round++)
        {
            // In odd rounds, the fenced cluster takes over again without a failback.
            primary.IsCutOff = true;
            revisions.Add(await PutAsync(primary.Store));
            await other.Links.FailoverAsync(Site.Link);
            revisions.Add(await PutAsync(other.Store));
            primary.IsCutOff = false;
            await primary.UntilAsync(status => status.Role == GeoRole.Fenced);
            await (round % 2 == 1 ? FailBackAsync(primary, other) : Task.CompletedTask);
            (primary, other) = (other, primary);
        }

        Assert.Equal(revisions.Distinct().Order(), revisions);
    }

    [Fact]
    public async Task A_gap_alone_is_neither_lag_nor_a_lost_write()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        await west.Links.PauseAsync(Site.Link);

        await east.Links.RaiseEpochAsync(5);

        await east.UntilAsync(status => status is { Revision: > Step, Links: [{ Lag: 0 }] });
        Assert.False(east.Store.Replica.Head!.IsWritten);
        await west.Links.FailoverAsync(Site.Link);
        await FailBackAsync(east, west);
        Assert.Empty(east.Store.Replica.Head!.Geo.Reports);
    }

    [Fact]
    public async Task A_cluster_before_the_gate_copies_a_gap_but_makes_none()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.HoldUpgrade = true);
        await west.FollowAsync(east);
        await east.Links.RaiseEpochAsync(2);
        long cut = await PutAsync(east.Store);
        await west.CatchUpAsync(east);

        await west.Links.FailoverAsync(Site.Link);

        Assert.Equal((1, cut + 1), (cut / Step, await PutAsync(west.Store)));
    }

    [Fact]
    public async Task Every_kind_of_restore_skips_the_lost_revisions()
    {
        StorePosition first = (await Store.PutAsync("k", "1")).Position;
        await BackUpAsync();
        StorePosition second = (await Store.PutAsync("k", "2")).Position;
        long third = await PutAsync(Store);
        await BackUpAsync(incremental: true);

        await AssertContinuesAsync(new() { Backup = 1 }, first.Revision, Step);
        await AssertContinuesAsync(new() { Timestamp = second.Timestamp }, second.Revision, Step);
        await AssertContinuesAsync(new() { Epoch = 7 }, third, 6 * Step);

        // A later backup has the gap, and can be rewound across it.
        Source = await RestoreAsync();
        long later = await PutAsync(Store);
        await BackUpAsync();
        await AssertContinuesAsync(new(), later, Step);
        await AssertContinuesAsync(new() { Backup = 3, Revision = second.Revision }, second.Revision, 2 * Step);

        async Task AssertContinuesAsync(Replication.Backup.RestoreOptions options, long cut, long gap)
        {
            KeyValueStore restored = (await RestoreAsync(options)).KeyValueStore("kv");
            Assert.Equal(cut + gap + 1, await PutAsync(restored));
            ChangeBatch batch = await restored.ReadChangesAsync(new(KeyRange.All) { FromRevision = cut });
            Assert.Equal([cut, cut + gap + 1], batch.Changes.Select(change => change.Revision));
        }
    }

    [Fact]
    public async Task A_quorum_recovery_skips_what_only_the_lost_nodes_had()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        long cut = await PutAsync(await cluster.KvAsync());
        await cluster.StopAllAsync();

        QuorumRecovery.Execute(cluster.DiskOf(1), TestCluster.ClusterId, "test");
        await cluster.StartNodeAsync(1);

        Assert.Equal(cut + Step + 1, await PutAsync(await cluster.KvAsync()));
    }

    [Fact]
    public async Task A_salvaged_store_skips_revisions_too()
    {
        await using SalvageNode node = new();
        await node.StartAsync();
        long cut = await PutAsync(node.Orders);
        await node.CrashAsync();

        await node.SalvageAsync();
        await node.StartAsync();

        Assert.InRange(await PutAsync(node.Orders), cut + Step, long.MaxValue);
    }

    [Theory]
    [InlineData(7)]
    [InlineData((5 * Step) + 7)]
    public void Histories_that_branch_from_one_cut_stay_a_step_apart(long cut)
    {
        long second = RevisionGaps.After(cut, cutEpoch: 1, epoch: 2);

        Assert.Equal((cut + Step, cut + (2 * Step)), (second, RevisionGaps.After(cut, cutEpoch: 1, epoch: 3)));
        Assert.Equal(cut + (3 * Step), RevisionGaps.After(second, cutEpoch: 2, epoch: 4));
    }

    private static async Task<long> PutAsync(IKeyValueStore store) => (await store.PutAsync("k", "v")).Revision;

    private static async Task AssertNoMatchAsync(IKeyValueStore store, long revision) => Assert.False(
        (await store.CommitAsync(new KeyValueTransaction()
            .If(TxnCondition.ModRevision("k", TxnComparison.Equal, revision))
            .Then(TxnOperation.Delete("k")))).Succeeded);

    private static async Task FailBackAsync(Site former, Site primary)
    {
        former.IsCutOff = false;
        await former.UntilAsync(status => status.Role == GeoRole.Fenced);
        await former.Links.FailbackAsync(Site.Link);
        await former.CatchUpAsync(primary);
    }
}
