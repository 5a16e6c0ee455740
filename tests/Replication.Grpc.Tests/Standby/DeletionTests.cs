using Replication.Geo;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Grpc.Tests.Standby;

[Trait("Size", "Large")]
public sealed class DeletionTests : RegionsTest
{
    [Fact]
    public async Task A_failover_serves_the_recreated_store_and_the_old_one_can_be_restored()
    {
        await PairAsync();
        await CreateCopiedAsync("orders", "old");
        IKeyValueStore handle = West.Store("orders");

        await East.Host.DeleteStoreAsync("orders");
        await CreateCopiedAsync("orders", "new");
        await East.StopAsync();
        await West.Standby.FailoverAsync();

        Assert.Equal((null, "1"), (await ReadAsync("old"), await ReadAsync("new")));
        KeptCopy kept = Assert.Single((await West.Standby.GetStatusAsync()).KeptCopies);
        Assert.Equal(("orders", TimeSpan.FromDays(7)), (kept.Store, kept.KeptUntil - kept.DeletedAt));
        Assert.DoesNotContain(kept.Name, West.Host.Groups.Concat((await West.Host.ListStoresAsync()).Select(NameOf)));
        await Assert.ThrowsAsync<KeyValueStoreException>(() => West.ReadCopyAsync("old", kept.Name));
        await Assert.ThrowsAsync<GroupRemovedException>(
            () => handle.GetStringAsync("old", ReadConsistency.ConsistentPrefix));

        await FailsAsync(LinkError.WrongState, () => West.Standby.RestoreAsync(kept.Name, "orders"));
        await FailsAsync(LinkError.Invalid, () => West.Standby.RestoreAsync(kept.Name, "a b"));
        await West.Standby.RestoreAsync(kept.Name, "former");
        await West.Standby.RestoreAsync(kept.Name, "former");

        await West.Store("former").PutAsync("more", "1");
        Assert.Equal("1", await West.Store("former").GetStringAsync("old"));
        Assert.Empty((await West.Standby.GetStatusAsync()).KeptCopies);

        Task<string?> ReadAsync(string key) => West.Store("orders").GetStringAsync(key);

        static string NameOf(StoreInfo store) => store.Name;
    }

    [Theory]
    [InlineData(false, GroupKind.KeyValueStore)]
    [InlineData(true, GroupKind.KeyValueStore)]
    [InlineData(false, GroupKind.ReplicatedLog)]
    public async Task A_failover_sets_a_copy_aside_whose_name_was_reused_without_proof(bool hasArbiter, GroupKind kind)
    {
        // A cluster that holds its upgrade records no deletions, like one of release 0.5.
        East.Define = definition => definition.Options.HoldUpgrade = true;
        await PairAsync(hasArbiter ? TimeSpan.FromSeconds(2) : null);
        await CreateCopiedAsync("orders", "old");
        await East.Host.DeleteStoreAsync("orders");
        await East.Host.CreateStoreAsync("orders", kind);
        await PassesAsync(WriteAsync);
        await West.ReportsAsync(status => Find(status, "orders") is { State: CopyState.Unprotected, Revision: null }
            && West.Host.StandbyAgent.Record!.Gaps is [{ IsReplaced: true }]);
        await East.StopAsync();

        ClusterPromotion promotion = await West.Standby.FailoverAsync(new() { Force = true });

        Assert.Equal(["orders"], promotion.Unavailable);
        KeptCopy kept = Assert.Single((await West.Standby.GetStatusAsync()).KeptCopies);
        Assert.Equal(("orders", null), (kept.Store, kept.KeptUntil));
        await PassesAsync(() => West.Standby.RestoreAsync(kept.Name, "former"));
        Assert.Equal("1", await West.Store("former").GetStringAsync("old"));

        await East.StartAsync();
        await East.ReportsAsync(status => status.Role == GeoRole.Fenced);
        Assert.Empty(await East.FailBackAsync());
        await East.IsCoveredAsync(groups: 3);
        Assert.Equal("new", kind == GroupKind.KeyValueStore
            ? TestCluster.Text((await West.Store("orders").EnumerateAsync("").SingleAsync()).Key)
            : (await West.Host.OpenLog("orders").ReadAsync(1).SingleAsync()).ReadString());

        Task WriteAsync() => kind == GroupKind.KeyValueStore
            ? East.Store("orders").PutAsync("new", "1")
            : East.Host.OpenLog("orders").AppendStringAsync("new");
    }

    [Fact]
    public async Task A_standby_that_was_away_follows_names_that_were_reused_in_any_layout()
    {
        await Task.WhenAll(East.DisposeAsync().AsTask(), West.DisposeAsync().AsTask());
        (East, West) = (new(nodes: 2), new(nodes: 2));
        StoreLayout layout = new() { Partitions = 2, Replicas = 1 };
        await PairAsync();
        await East.Host.CreateStoreAsync("parts", GroupKind.KeyValueStore, layout);
        await East.Host.CreateStoreAsync("stream", GroupKind.ReplicatedLog, new StoreLayout { Replicas = 1 });
        await East.Host.CreateStoreAsync("empty", GroupKind.ReplicatedLog);
        await East.Host.OpenLog("stream").AppendAsync("old"u8.ToArray());
        PartitionedStore parts = await East.Host.OpenPartitionedStoreAsync("parts");
        await PassesAsync(() => parts.PartitionFor("k").PutAsync("k", "old", durability: WriteDurability.GeoAcked()));
        await West.IsCoveredAsync(groups: 6);
        await West.StopAsync();

        foreach (string name in (string[])["parts", "stream", "empty"])
        {
            await East.Host.DeleteStoreAsync(name);
            await East.Host.CreateStoreAsync(name, GroupKind.ReplicatedLog);
            await East.Host.DeleteStoreAsync(name);
        }

        await East.Host.CreateStoreAsync("parts", GroupKind.KeyValueStore, layout);
        await East.Host.CreateStoreAsync("stream");
        await East.Host.CreateStoreAsync("empty", GroupKind.ReplicatedLog);
        await West.StartAsync();

        await West.ReportsAsync(status => status.KeptCopies.Count == 3);
        await East.PutCopiedAsync("k", "stream");
        await West.StopAsync();
        await West.StartAsync();
        StandbyStatus status = await West.IsCoveredAsync(groups: 6);
        Assert.Equal(["empty", "parts", "stream"], status.KeptCopies.Select(kept => kept.Store));
        Assert.DoesNotContain(
            (await West.Nodes.Client.CreateSurvey().RunAsync(Patience, default)).Groups,
            group => KeptName.IsKept(group.Status.Group));
        await West.SwitchOverAsync();
        Assert.Null(await ReadPartsAsync("parts"));
        await PassesAsync(() => West.Standby.RestoreAsync(status.KeptCopies[1].Name, "former"));
        Assert.Equal("old", await ReadPartsAsync("former"));
        Assert.True(await West.Nodes.Client.DeleteStoreAsync(status.KeptCopies[2].Name));
        await West.ReportsAsync(now => now.KeptCopies.Count == 1);

        async Task<string?> ReadPartsAsync(string name) =>
            await (await West.Host.OpenPartitionedStoreAsync(name)).PartitionFor("k").GetStringAsync("k");
    }

    [Fact]
    public async Task A_declared_store_is_kept_across_restarts_and_freed_after_seven_days()
    {
        East.Define = West.Define = definition => definition.KeyValueStores.Add("declared");
        await StartAsync();
        await West.FollowAsync(East);
        await East.PutCopiedAsync("k", "declared");
        await East.StopAsync();
        East.Define = null;
        await East.StartAsync();

        await PassesAsync(() => East.Host.DeleteStoreAsync("declared"));
        await West.ReportsAsync(status => status.KeptCopies.Count == 1);
        await RestartAsync(days: 6);

        Assert.Single((await West.IsCoveredAsync()).KeptCopies);
        Assert.DoesNotContain("declared", West.Host.Groups);
        await RestartAsync(days: 8);
        await West.ReportsAsync(status => status.KeptCopies.Count == 0);

        async Task RestartAsync(int days)
        {
            await Task.WhenAll(East.StopAsync(), West.StopAsync());
            SkippingClock clock = new();
            clock.Shift(TimeSpan.FromDays(days));
            East.Nodes.Time = West.Nodes.Time = clock;
            await Task.WhenAll(East.StartAsync(), West.StartAsync());
        }
    }

    [Fact]
    public async Task A_primary_that_went_back_in_time_takes_no_copy_with_it()
    {
        await PairAsync();
        await CreateCopiedAsync("older", "k");
        InMemoryFileSystem image = East.Nodes.DiskOf(1).CrashClone();
        await East.PutCopiedAsync("only", "older");
        await CreateCopiedAsync("newer", "only");
        await Task.WhenAll(East.StopAsync(), West.StopAsync());
        East.Nodes.Disks[1] = image;
        await East.StartAsync();

        // One name is missing, and the other is deleted without its last write.
        await PassesAsync(() => East.Store("older").PutAsync("other", "1"));
        await East.Host.DeleteStoreAsync("older");
        await West.StartAsync();
        await CreateCopiedAsync("last", "k");

        StandbyStatus status = await West.Standby.GetStatusAsync();
        Assert.Empty(status.KeptCopies);
        Assert.Contains("only copy", Find(status, "older").Problem);
        Assert.Equal("1", await West.ReadCopyAsync("only", "older"));
        Assert.Equal("1", await West.ReadCopyAsync("only", "newer"));

        GroupDivergence lost = Assert.Single(await West.FailBackAsync());
        KeptCopy kept = Assert.Single((await West.Standby.GetStatusAsync()).KeptCopies);
        Assert.Equal((kept.Name, "older", 1L, null), (lost.Group, kept.Store, lost.Report.Changes, kept.KeptUntil));
    }

    [Fact]
    public async Task A_failback_saves_the_lost_writes_of_deleted_stores_and_of_names_of_another_kind()
    {
        await PairAsync();
        await CreateCopiedAsync("whole", "k");
        await CreateCopiedAsync("ahead", "k");
        await West.StopAsync();
        await East.Store().PutAsync("lost", "1");
        await East.Store("ahead").PutAsync("lost", "1");
        await East.Host.CreateStoreAsync("kind", GroupKind.ReplicatedLog, new StoreLayout { Replicas = 1 });
        await East.Host.OpenLog("kind").AppendAsync("lost"u8.ToArray());
        await East.StopAsync();
        await West.StartAsync();
        await PassesAsync(() => West.Standby.FailoverAsync());
        await West.Host.DeleteStoreAsync("whole");
        await West.Host.DeleteStoreAsync("ahead");
        await West.Host.CreateStoreAsync("ahead");
        await West.Host.CreateStoreAsync("kind");
        await East.StartAsync();
        await East.ReportsAsync(status => status.Role == GeoRole.Fenced);

        IReadOnlyList<GroupDivergence> reports = await East.FailBackAsync();

        Assert.Equal(["ahead", "kind", "kv"], reports.Select(each => KeptName.Trim(each.Group)).Order());
        foreach ((string group, DivergenceReport report) in reports)
        {
            Assert.Single(await East.Nodes.Client.Links(group).ReadDivergenceAsync(report.Id).ToListAsync());
        }

        Assert.Equal(
            [("ahead", false), ("kind", false), ("whole", true)],
            (await East.IsCoveredAsync(groups: 4)).KeptCopies.Select(kept => (kept.Store, kept.KeptUntil.HasValue)));
    }

    [Fact]
    public async Task A_group_that_cannot_fail_back_holds_back_no_other_report()
    {
        await PairAsync();
        await CreateCopiedAsync("stuck", "k");
        await West.StopAsync();
        await East.Store().PutAsync("lost", "1");
        await East.StopAsync();
        await West.StartAsync();
        await PassesAsync(() => West.Standby.FailoverAsync());
        await East.StartAsync();
        await East.ReportsAsync(status => status.Role == GeoRole.Fenced);
        await East.Host.FindLinks("stuck")!.Replica.ChangeAsync(
            state => state with { Reports = [.. Enumerable.Range(1, 64).Select(FormerReport)], LastReportId = 64 },
            default);

        (IReadOnlyList<GroupDivergence> reports, LinkException? error) = await East.Standby.TryFailbackAsync();

        Assert.Equal("kv", Assert.Single(reports).Group);
        Assert.Contains("'stuck'", error?.Message);

        static DivergenceReport FormerReport(int id) => new(id, "standby", 1, 1, 0, true);
    }

    [Fact]
    public async Task Deleting_a_copy_on_the_standby_deletes_nothing_after_a_switchover()
    {
        await PairAsync();
        await CreateCopiedAsync("orders", "k");

        await West.Host.DeleteStoreAsync("orders");
        await East.PutCopiedAsync("again", "orders");
        await West.SwitchOverAsync();
        await West.PutCopiedAsync("back", "orders");

        Assert.Empty((await East.IsCoveredAsync(groups: 3)).KeptCopies);
        await West.Host.DeleteStoreAsync("orders");
        await East.SwitchOverAsync();
        Assert.DoesNotContain("orders", East.Host.Groups);
    }

    private async Task CreateCopiedAsync(string store, string key)
    {
        await East.Host.CreateStoreAsync(store);
        await East.PutCopiedAsync(key, store);
    }
}
