using System.Text.Json;
using Replication.Cluster.Placement;
using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Standby;

[Trait("Size", "Large")]
public sealed class RoleTests : RegionsTest
{
    [Fact]
    public async Task A_switchover_under_load_loses_nothing_and_keeps_leases()
    {
        await Task.WhenAll(East.DisposeAsync().AsTask(), West.DisposeAsync().AsTask());
        (East, West) = (new(nodes: 3), new(nodes: 2));
        await PairAsync();
        await East.Host.CreateStoreAsync("placed", GroupKind.KeyValueStore, new StoreLayout { Replicas = 1 });
        await West.IsCoveredAsync(groups: 3);
        long lease = (await East.Store().GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        Task<int>[] writers = [WriteAsync("kv"), WriteAsync("placed")];

        ClusterPromotion promotion = await West.SwitchOverAsync();

        Assert.Equal(GeoRole.Standby, (await East.Nodes.Client.Links("placed").GetStatusAsync()).Role);
        Assert.Equal((2, TimeSpan.Zero, 0), (promotion.Epoch, promotion.Rpo, promotion.Unavailable.Count));
        Assert.True(int.Parse((await West.Store().GetStringAsync("n"))!, null) >= await writers[0]);
        Assert.True(int.Parse((await West.Store("placed").GetStringAsync("n"))!, null) >= await writers[1]);
        Assert.NotNull(await West.Store().GetLeaseAsync(lease));
        await West.PutCopiedAsync("back", "placed");
        await East.SwitchOverAsync();
        Assert.Equal("1", await East.Store("placed").GetStringAsync("back"));

        // Returns the last acknowledged number.
        async Task<int> WriteAsync(string store)
        {
            for (int last = 0; ; last++)
            {
                try
                {
                    await East.Store(store).PutAsync("n", $"{last + 1}");
                    await Task.Delay(10);
                }
                catch (Exception error) when (error is NotPrimaryException or WriteFailedException)
                {
                    return last;
                }
            }
        }
    }

    [Fact]
    public async Task A_failback_reports_lost_writes_and_stores_that_the_standby_never_heard_of()
    {
        await PairAsync();
        await East.PutCopiedAsync("kept");
        await West.StopAsync();
        await East.Store().PutAsync("lost", "1");
        await East.Host.CreateStoreAsync("unheard");
        await East.Store("unheard").PutAsync("lost", "1");
        await East.StopAsync();

        await West.StartAsync();
        await PassesAsync(() => West.Standby.FailoverAsync());
        await West.Store().PutAsync("after", "1");
        await East.StartAsync();
        await East.ReportsAsync(status => status.Role == GeoRole.Fenced);
        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store("unheard").PutAsync("k", "1"));

        IReadOnlyList<GroupDivergence> lost = await East.FailBackAsync();

        Assert.Equal([("kv", 1L), ("unheard", 1L)], lost.Select(each => (each.Group, each.Report.Changes)));
        Assert.Equal((null, "1"), (await East.ReadCopyAsync("lost"), await East.ReadCopyAsync("after")));
        Assert.Equal("1", await West.Store().GetStringAsync("kept"));

        // A later deploy on the new primary needs no second report or command.
        await West.Host.CreateStoreAsync("unheard");
        Assert.Single(Find(await East.IsCoveredAsync(groups: 3), "unheard").Reports);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_group_without_its_first_copy_blocks_no_other_and_never_looks_empty(bool fills)
    {
        await StartAsync();
        await East.Host.CreateStoreAsync("slow");
        await East.Store("slow").PutAsync("k", "1");
        await West.FollowAsync(East, standby => standby with { Exclude = ["slow"] });
        await West.IsCoveredAsync();
        await East.StopAsync();

        // The standby hears of the store, and the primary is lost before it sends any of it.
        // The standby's own agent may change the record first.
        await UntilAsync(() =>
        {
            StandbyRecord record = West.Host.StandbyAgent.Record!;
            StandbyRecord heard = record with
            {
                Version = record.Version + 1,
                Excluded = [],
                ExclusionsVersion = record.ExclusionsVersion + 1,
                Awaited = [new("slow", GroupKind.KeyValueStore)],
            };
            byte[] json = JsonSerializer.SerializeToUtf8Bytes(heard, StandbyJson.Default.StandbyRecord);
            return West.Host.Placement.ProposeAsync(new SetStandby(heard.Version, json), default);
        });
        ClusterPromotion promotion = await West.Standby.FailoverAsync();

        Assert.Equal(["slow"], promotion.Unavailable);
        await West.Store().PutAsync("after", "1");
        await West.ReportsAsync(status => Find(status, "slow").State == CopyState.Unprotected);
        await UntilAsync(() => West.Host.StandbyAgent.Record!.Awaited is []);
        KeyValueStoreException error =
            await Assert.ThrowsAsync<KeyValueStoreException>(() => West.ReadCopyAsync("k", "slow"));
        Assert.Equal(StoreError.NotReplicated, error.Error);
        await Assert.ThrowsAsync<NotPrimaryException>(() => West.Store("slow").PutAsync("k", "2"));
        if (!fills)
        {
            await West.Standby.EmptyAsync("slow");
        }

        await East.StartAsync();
        Assert.Equal(fills ? 0 : 1, (await East.FailBackAsync()).Count);
        Assert.Equal(fills ? "1" : null, await West.Store("slow").GetStringAsync("k"));
        await West.IsCoveredAsync(groups: 3);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_region_that_returns_empty_becomes_the_standby_with_one_command(bool keepsId)
    {
        await PairAsync();
        await East.ReturnEmptyAsync(keepsId);
        await West.Standby.FailoverAsync();

        await East.FollowAsync(West);

        Assert.False((await East.IsCoveredAsync()).IsFollower);
        await East.SwitchOverAsync();
        Assert.Equal("1", await East.Store().GetStringAsync("first"));
    }

    [Fact]
    public async Task The_same_settings_pair_two_regions_and_never_undo_a_failover()
    {
        East.Define = West.Define = Configure;
        await East.StartAsync();
        await East.ReportsAsync(s => s.Problems.Any(p => p.Contains("--first-start", StringComparison.Ordinal)));
        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store().PutAsync("early", "1"));
        await West.StartAsync();
        await East.PutCopiedAsync("k");
        await West.IsCoveredAsync();

        await East.ReturnEmptyAsync(keepsId: true);
        await East.ReportsAsync(s => s.Problems.Any(p => p.Contains("'standby failover'", StringComparison.Ordinal)));
        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store().PutAsync("seed", "1"));
        await FailsAsync(LinkError.WrongState, () => East.Standby.ConfirmFirstStartAsync());
        await West.Standby.FailoverAsync();
        await East.IsCoveredAsync();

        await Task.WhenAll(East.StopAsync(), West.StopAsync());
        await Task.WhenAll(East.StartAsync(), West.StartAsync());
        await West.PutCopiedAsync("later");
        Assert.Equal(("1", "1"), (await East.ReadCopyAsync("k"), await East.ReadCopyAsync("later")));
    }

    [Fact]
    public async Task A_cluster_in_use_keeps_writing_when_it_gets_the_settings_and_an_empty_one_needs_a_command()
    {
        await East.StartAsync();
        await East.Store().PutAsync("k", "1");
        await East.StopAsync();
        East.Define = Configure;
        await East.StartAsync();
        await East.Store().PutAsync("k", "2");

        await East.ReturnEmptyAsync(keepsId: true);
        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store().PutAsync("k", "3"));
        await PassesAsync(() => East.Standby.ConfirmFirstStartAsync());
        await East.Store().PutAsync("k", "3");
    }

    [Fact]
    public async Task A_GeoAcked_write_is_refused_like_any_other_until_the_standby_has_joined()
    {
        East.Define = Configure;
        await East.StartAsync();
        async Task<KeyValueWriteResult> PutAsync() => await East.Store().TryCommitBatchAsync(
            new KeyValueBatch().Put("k"u8.ToArray(), "2"u8.ToArray()),
            new() { Durability = WriteDurability.GeoAcked() });
        await Assert.ThrowsAsync<NotPrimaryException>(PutAsync);

        await PassesAsync(() => East.Standby.ConfirmFirstStartAsync());
        await East.Store().PutAsync("k", "1");
        KeyValueWriteResult result = await PutAsync();

        Assert.Equal((WriteOutcome.Rejected, RejectReason.CopyRuleUnmet), (result.Outcome, result.Reason));
    }

    [Fact]
    public async Task A_successor_fences_its_predecessor_after_the_pair_was_deleted()
    {
        await PairAsync();
        await East.StopAsync();
        await West.Standby.FailoverAsync();
        Assert.Contains("'standby delete' there", await West.Standby.DeleteAsync());
        await West.Store().PutAsync("after", "1");

        await East.StartAsync();
        await East.ReportsAsync(status => status.Role == GeoRole.Fenced);

        Assert.Empty(await East.FailBackAsync());
        await West.PutCopiedAsync("again");
    }

    [Fact]
    public async Task A_primary_that_returns_from_old_disk_images_destroys_no_copy()
    {
        await PairAsync();
        await East.PutCopiedAsync("old");
        InMemoryFileSystem image = East.Nodes.DiskOf(1).CrashClone();
        await East.PutCopiedAsync("new");
        await East.StopAsync();

        East.Nodes.Disks[1] = image;
        await East.StartAsync();
        await East.Store().PutAsync("other", "1");

        await West.ReportsAsync(status => Find(status, "kv").State == CopyState.Unprotected);
        await West.Standby.FailoverAsync();
        Assert.Equal("1", await West.Store().GetStringAsync("new"));
        Assert.Equal(1, Assert.Single(await East.FailBackAsync()).Report.Changes);
    }

    [Fact]
    public async Task A_primary_that_is_restored_in_place_is_fenced_by_its_successor()
    {
        await PairAsync();
        await East.StopAsync();
        await West.Standby.FailoverAsync();
        await West.StopAsync();
        await East.ReturnEmptyAsync(keepsId: true);
        await East.Store().PutAsync("restored", "1");

        await West.StartAsync();
        await East.ReportsAsync(status => status.Role == GeoRole.Fenced);

        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store().PutAsync("split", "1"));
        await FailsAsync(LinkError.NotEmpty, () => East.FollowAsync(West));
        Assert.Equal(1, Assert.Single(await East.FailBackAsync()).Report.Changes);
        await West.PutCopiedAsync("again");
    }

    [Fact]
    public async Task A_trial_restore_with_the_id_and_settings_of_the_standby_cannot_act_for_it()
    {
        await PairAsync(lease: TimeSpan.FromSeconds(10));
        await using Region trial = new(id: West.Nodes.Id) { Name = "west" };
        await trial.StartAsync();
        await trial.Store().PutAsync("restored", "1");
        await trial.StopAsync();
        StandbyRecord before = East.Host.StandbyAgent.Record!;

        trial.Define = Configure;
        await trial.StartAsync();
        StandbyStatus status = await trial.ReportsAsync(status => status.Role == GeoRole.Fenced);

        Assert.Contains("after a restore", Assert.Single(status.Problems));
        await FailsAsync(LinkError.WrongState, () => trial.Standby.FailoverAsync());
        Assert.Contains("is running", await FailsAsync(LinkError.WrongState, trial.FailBackAsync));
        Assert.Null(await trial.Standby.DeleteAsync());
        await trial.Store().PutAsync("alone", "1");
        Assert.Equal(before.Version, East.Host.StandbyAgent.Record!.Version);
    }

    [Fact]
    public async Task Settings_that_do_not_name_the_cluster_are_refused()
    {
        North.Define = Configure;

        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(North.StartAsync);

        Assert.Contains("names east and west", error.Message);
    }

    private void Configure(ReplicaHostDefinition node)
    {
        StandbyOptions standby = node.Options.Standby;
        (standby.Clusters["east"], standby.Clusters["west"]) = (East.Address.ToString(), West.Address.ToString());
        standby.Primary = "east";
    }
}
