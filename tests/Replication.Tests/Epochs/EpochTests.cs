using Replication.Backup;
using Replication.Cluster.Record;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Identity;
using Replication.Tests.Catalog;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Epochs;

[Trait("Size", "Large")]
public sealed class EpochTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(40)]
    public async Task A_fenced_primary_is_promoted_above_its_dead_successor(int epoch)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        east.IsCutOff = true;
        Assert.Equal(epoch, await west.Links.RaiseEpochAsync(epoch));
        await west.Links.FailoverAsync(Site.Link);
        await IssueAsync(west.Store);
        (FencingToken token, long lease) = await IssueAsync(west.Store);
        east.IsCutOff = false;
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
        west.IsCutOff = true;
        await east.RestartAsync();
        Assert.Equal(epoch + 1, await RestoredEpochAsync(east.Host));

        await east.Links.FailoverAsync(Site.Link);

        (FencingToken nextToken, long nextLease) = await IssueAsync(east.Store);
        Assert.Equal(epoch, token.Epoch);
        Assert.True(nextToken.Epoch > epoch && nextLease > lease, $"{nextToken}, lease {nextLease} after {lease}");
    }

    [Theory]
    [InlineData(true, GeoRole.Draining, 1, 12)]
    [InlineData(true, GeoRole.Fenced, 4, 14)]
    [InlineData(false, GeoRole.Fenced, 4, 11)]
    public void Promotions_that_nobody_reported_are_skipped(bool isUpgraded, GeoRole role, int linkEpoch, int expected)
    {
        LogHead head = HeadIn(10) with { IsUpgraded = isUpgraded };

        EpochRules.Learn(
            head, new(LinkStep.SetState, 0) { State = GeoState.None with { Role = role, Epoch = linkEpoch } });
        head = LogHead.Decode(head.Encode());
        head.BeginEpoch(5, default);

        Assert.Equal(expected, head.Epoch);
    }

    [Fact]
    public void The_last_epoch_does_not_overflow()
    {
        LogHead head = HeadIn(HistoryIds.LastEpoch);
        long before = head.HistoryId;

        head.LearnEpoch(long.MaxValue);
        head.BeginEpoch(5, default);

        Assert.Equal(HistoryIds.LastEpoch, head.Epoch);
        Assert.Equal(StoreError.SessionLost, head.Check(new(0, before, 1, default)));
    }

    [Fact]
    public async Task Raising_the_epoch_keeps_positions_leases_and_the_standby()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        long lease = (await IssueAsync(east.Store)).Lease;
        StorePosition before = (await east.Store.PutAsync("a", "1")).Position;

        Assert.Equal((9, 9), (await east.Links.RaiseEpochAsync(9), await east.Links.RaiseEpochAsync(3)));

        await east.Store.PutAsync("b", "2", leaseId: lease);
        await west.CatchUpAsync(east);
        ChangeBatch batch = await west.Store.ReadChangesAsync(new ChangeQuery(KeyRange.All).ContinueAfter(before));
        Assert.Equal(("b", 9), (Assert.Single(batch.Changes).Item.KeyAsString(), batch.Position.Epoch));
        Assert.True((await IssueAsync(east.Store)).Lease > lease + (1L << 44));
        foreach (int bad in (int[])[0, EpochFloors.Max + 1])
        {
            LinkException error = await Assert.ThrowsAsync<LinkException>(() => east.Links.RaiseEpochAsync(bad));
            Assert.Equal(LinkError.Invalid, error.Error);
        }
    }

    [Fact]
    public async Task Raising_the_epoch_ends_held_locks()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        await using LockHandle held = await store.AcquireLockAsync("lock", TimeSpan.FromHours(1));

        await cluster.Node(1).Links(Store).RaiseEpochAsync(9);

        await UntilAsync(() => held.Lost.IsCancellationRequested);
        await held.ReleaseAsync();
        Assert.Equal(9, (await IssueAsync(store)).Token.Epoch);
    }

    [Fact]
    public async Task A_store_that_is_created_again_continues_above_its_predecessor()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();
        await CatalogCluster.CreateAsync(cluster.Node(1), "locks");
        await CatalogCluster.PutAsync(cluster.Node(1), "locks", "v");
        await CatalogCluster.RetryAsync(() => cluster.Node(1).Links("locks").RaiseEpochAsync(7));
        long lease = (await IssueAsync(cluster.Node(1).KeyValueStore("locks"))).Lease;

        await CatalogCluster.DeleteAsync(cluster.Node(2), "locks");
        await CatalogCluster.CreateAsync(cluster.Node(3), "locks");
        await cluster.RestartAllAsync();

        foreach (ReplicaHost host in cluster.Hosts)
        {
            await CatalogCluster.CreateAsync(host, "locks");
            (FencingToken token, long next) = await IssueAsync(host.KeyValueStore("locks"));
            Assert.Equal((8, true), (token.Epoch, next > lease));
        }
    }

    [Fact]
    public async Task A_name_whose_epochs_are_used_up_is_refused()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1));
        ReplicaHost host = cluster.Node(1);
        await CatalogCluster.CreateAsync(host, "locks");
        await host.Links("locks").RaiseEpochAsync(EpochFloors.Max);
        await CatalogCluster.DeleteAsync(host, "locks");

        var error = await Assert.ThrowsAsync<CatalogException>(() => CatalogCluster.CreateAsync(host, "locks"));

        Assert.Equal(CatalogError.LimitReached, error.Error);
    }

    [Fact]
    public void A_delayed_creation_cannot_reuse_an_epoch()
    {
        GroupRecord store = new(new(1), "s", GroupKind.KeyValueStore) { IsFromCatalog = true };
        byte[] bytes = CatalogCodec.WriteChanges([new(store, 1), new(store with { Kind = null, Epoch = 4 }, 1)]);
        CatalogState state = CatalogState.Empty.WithPage(0, CatalogCodec.ReadChanges(bytes));

        Assert.Equal(CatalogVerdict.Obsolete, state.Judge(new(store with { Id = new(2), Epoch = 4 }, 1)));
        Assert.Equal(CatalogVerdict.Accepted, state.Judge(new(store with { Id = new(2), Epoch = 5 }, 1)));
    }

    [Fact]
    public async Task A_recovery_reaches_the_chosen_epoch_before_its_first_write()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        await IssueAsync(await cluster.KvAsync());
        await cluster.StopAllAsync();

        Assert.Throws<ArgumentOutOfRangeException>(
            () => QuorumRecovery.Execute(cluster.DiskOf(1), ClusterId, "test", EpochFloors.Max + 1, Store));
        QuorumRecovery.Execute(cluster.DiskOf(1), ClusterId, "test", epoch: 30, Store);
        ReplicaHost host = await cluster.StartNodeAsync(1);

        Assert.Equal(30, (await host.Kv().PutAsync(Bytes("k"), Bytes("v"))).Position.Epoch);
        await CatalogCluster.CreateAsync(host, "later");
        Assert.Equal(30, (await IssueAsync(host.KeyValueStore("later"))).Token.Epoch);
        Assert.Equal(30, (await IssueAsync(await cluster.RestartAllAsync())).Token.Epoch);
    }

    private static Task<(FencingToken Token, long Lease)> IssueAsync(KeyValueStore store) =>
        CatalogCluster.RetryAsync(async () =>
        {
            await using LockHandle held = await store.AcquireLockAsync("lock");
            return (held.FencingToken, (await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id);
        });

    private static async Task<int> RestoredEpochAsync(ReplicaHost source)
    {
        string folder = Directory.CreateTempSubdirectory("replication-epochs-").FullName;
        try
        {
            DirectoryBackupStorage location = new(folder);
            await source.BackupAsync(location, new() { Groups = [Store] });
            return (await BackupArchive.RestoreAsync(location, new InMemoryFileSystem(), ClusterId, Member(1)))[0]
                .Position.Epoch;
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private static LogHead HeadIn(int epoch) => new()
    {
        Bounds = LogBounds.Empty,
        IsUpgraded = true,
        Epochs = [new(HistoryIds.WithEpoch(HistoryIds.First(long.MaxValue), epoch), 0, default)],
    };
}
