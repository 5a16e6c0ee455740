using Replication.Hosting;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;

namespace Replication.Tests.Purging;

[Trait("Size", "Large")]
public sealed class PurgeTests : PurgeTestBase
{
    private readonly TemporaryDirectory _root = new("purge");

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _root.Dispose();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task No_file_keeps_what_was_removed_and_everything_else_stays(bool isTiny)
    {
        await (isTiny ? StartAsync(3) : StartAsync(1, isTiny, _ => new PhysicalFileSystem(_root.Path)));
        await CatalogCluster.CreateAsync(Host, "other");
        (IKeyValueStore store, IKeyValueStore other) = (Host.OpenStore(Store), Host.OpenStore("other"));
        await PutAsync(other, "k", "old");
        await PutAsync(other, "k", "new");
        await store.CreateIndexAsync(ByMail);
        await WriteAndRemoveAsync(store);

        await AssertPurgesAsync(Store);

        foreach (ReplicaHost host in Cluster.Hosts.ToArray())
        {
            await Cluster.StopNodeAsync(host);
            await Cluster.StartNodeAsync(host.NodeId.Value);
        }

        await PassesAsync(async () =>
        {
            store = Host.OpenStore(Store);
            Assert.Equal(Markers.Padded("kept", 100_000), await store.GetStringAsync("kept"));
            Assert.Equal(("new", null), (await store.GetStringAsync("small"), await store.GetStringAsync("large")));
            Assert.Single((await store.ReadIndexAsync(new(ByMail))).Items);
            Assert.Equal(
                ["old", "new"],
                await Host.OpenStore("other").WatchKeyAsync("k", fromRevision: 1).Take(2)
                    .Select(change => change.Item.ValueAsString()).ToArrayAsync());
        });
        Assert.Empty(FindSecrets());
    }

    [Theory]
    [InlineData(30, true)]
    [InlineData(30, false)]
    [InlineData(300_000, false)]
    public async Task Trimmed_records_leave_the_files_that_they_share_with_kept_ones(int bytes, bool isTiny)
    {
        await StartAsync(1, isTiny);
        IReplicatedLog log = Host.OpenLog("audit");
        string[] records = [.. Enumerable.Range(0, 8).Select(i => Markers.Padded(i < 4 ? NewSecret() : $"{i}", bytes))];
        long last = 0;
        foreach (string record in records)
        {
            last = await log.AppendStringAsync(record);
        }

        // The first purge leaves all records in tables or payload files.
        Assert.Empty((await PurgeAsync("audit")).Remaining);
        await log.TrimAsync(last - 3);
        await AssertPurgesAsync("audit");

        await Cluster.StopNodeAsync(Host);
        await Cluster.StartNodeAsync(1);
        Assert.Equal(
            records[4..],
            await Host.OpenLog("audit").ReadAsync(last - 3).Select(record => record.ReadString()).ToArrayAsync());
    }

    [Fact]
    public async Task A_repeated_append_leaves_the_later_payload_file_that_has_its_copy()
    {
        await StartAsync(1, isTiny: false);
        ReplicatedLog log = Host.ReplicatedLog("audit");
        byte[] secret = System.Text.Encoding.ASCII.GetBytes(Markers.Padded(NewSecret(), 300_000));
        RequestId request = new((await log.OpenSessionAsync()).Id, 1, 1);
        long position = (await log.TryAppendAsync(secret, request)).EnsureCommitted().Position;
        byte[] kept = new byte[1_000_000];
        new Random(1).NextBytes(kept);
        for (int i = 0; i < 90; i++)
        {
            await log.AppendAsync(kept);
            Assert.Equal(position, i == 60 ? (await log.TryAppendAsync(secret, request)).Position : position);
        }

        await log.TrimAsync(position + 1);
        await AssertPurgesAsync("audit");

        Assert.Equal(90, await log.ReadAsync(position + 1).CountAsync(record => record.Value.Span.SequenceEqual(kept)));
    }

    [Fact]
    public async Task Every_partition_is_purged_also_on_the_node_that_a_replica_has_left()
    {
        await StartAsync(3);
        await Cluster.CreatePlacedAsync("parts", replicas: 1, partitions: 3);
        PartitionedStore store = await Host.OpenPartitionedStoreAsync("parts");
        string[] keys = [.. Enumerable.Range(0, 100).Select(i => $"k{i}").DistinctBy(key => store.PartitionOf(key))];
        foreach (string key in keys)
        {
            await PutAsync(store.PartitionFor(key), key, NewSecret());
            await PutAsync(store.PartitionFor(key), key, "new");
        }

        string moved = store.Partitions[0].Name;
        int from = Cluster.NodesOf(moved)[0];
        await Cluster.MoveAsync(moved, from, (from % 3) + 1);

        await AssertPurgesAsync("parts");
        Assert.Equal(3, await store.CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task Deleting_a_store_purges_it_in_the_background()
    {
        await StartAsync(1);
        await CatalogCluster.CreateAsync(Host, "tenant");
        await WriteAndRemoveAsync(Host.OpenStore("tenant"));
        await PutAsync(Host.OpenStore("tenant"), "live", NewSecret());
        await PutAsync(Host.OpenStore(Store), "k", "kept");
        Assert.NotEmpty(FindSecrets());

        await CatalogCluster.DeleteAsync(Host, "tenant");

        await UntilErasedAsync();
        Assert.Empty((await PurgeAsync("tenant")).Remaining);
        Assert.Equal("kept", await Host.OpenStore(Store).GetStringAsync("k"));
    }

    [Theory]
    [InlineData(30)]
    [InlineData(100_000)]
    public async Task A_remembered_result_is_erased_and_its_write_is_not_executed_again(int bytes)
    {
        await StartAsync(1);
        IKeyValueStore store = Host.OpenStore(Store);
        await PutAsync(store, "k", Markers.Padded(NewSecret(), bytes));
        CommitOptions once = new() { Request = (await store.OpenSessionAsync(TimeSpan.FromHours(1))).Next() };
        KeyValueTransaction take = new KeyValueTransaction()
            .Then(TxnOperation.Get("k"), TxnOperation.Delete("k"), TxnOperation.Increment("count"));
        await store.CommitAsync(take, once);
        await PutAsync(store, "k", Markers.Padded(NewSecret(), bytes));
        await store.CommitAsync(take);

        await AssertPurgesAsync(Store);

        Assert.Equal(WriteOutcome.Indeterminate, (await store.TryCommitAsync(take, once)).Outcome);
        Assert.Equal("2", await store.GetStringAsync("count"));
    }

    [Fact]
    public async Task A_hold_stops_the_purge_until_the_caller_consents()
    {
        await StartAsync(1);
        IKeyValueStore store = Host.OpenStore(Store);
        long revision = (await store.PutAsync("k", NewSecret())).Revision;
        await store.HoldHistoryAsync(7, revision - 1, TimeSpan.FromHours(1));
        await store.DeleteAsync("k");

        foreach (PurgeOptions options in (PurgeOptions[])[new(), new() { EndHolds = true, DryRun = true }])
        {
            Assert.Contains((await PurgeAsync(options, Store)).Remaining, copy => copy.Kind == RemainingCopyKind.Hold);
            Assert.Equal(Secrets[0], (await store.WatchKeyAsync("k", revision).FirstAsync()).Item.ValueAsString());
        }

        PurgeResult result = await PurgeAsync(new PurgeOptions { EndHolds = true, StallTimeout = Patience }, Store);

        Assert.Equal(RemainingCopyKind.Backup, Assert.Single(result.Remaining).Kind);
        Assert.Empty(FindSecrets());
        await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.WatchKeyAsync("k", revision).FirstAsync().AsTask());
    }

    [Fact]
    public async Task A_wrong_name_changes_nothing()
    {
        await StartAsync(1);
        IKeyValueStore store = Host.OpenStore(Store);
        long revision = (await store.PutAsync("k", "old")).Revision;
        await store.DeleteAsync("k");

        await Assert.ThrowsAsync<GroupNotFoundException>(() => PurgeAsync(Store, "missing"));
        await Assert.ThrowsAsync<ArgumentException>(() => PurgeAsync(Store, ""));
        await Assert.ThrowsAsync<ArgumentException>(() => PurgeAsync());

        Assert.Equal("old", (await store.WatchKeyAsync("k", revision).FirstAsync()).Item.ValueAsString());
    }

    [Fact]
    public async Task A_cluster_that_has_not_finished_its_upgrade_refuses()
    {
        await StartAsync(1, holdsUpgrade: true);

        CatalogException error = await Assert.ThrowsAsync<CatalogException>(() => PurgeAsync(Store));

        Assert.Equal(CatalogError.MembersNotReady, error.Error);
        Assert.Contains("upgrade to release 0.6", error.Message, StringComparison.Ordinal);
    }
}
