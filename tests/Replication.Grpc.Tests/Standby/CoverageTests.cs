using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Standby;

[Trait("Size", "Large")]
public sealed class CoverageTests : RegionsTest
{
    [Fact]
    public async Task Every_store_and_log_is_copied_now_and_later()
    {
        await PairAsync();
        await East.Host.CreateStoreAsync("later");
        await East.Store("later").PutAsync("k", "1", durability: WriteDurability.GeoAcked());
        await East.Host.CreateStoreAsync("parts", GroupKind.KeyValueStore, new StoreLayout { Partitions = 3 });
        await East.Host.CreateStoreAsync("stream", GroupKind.ReplicatedLog, new StoreLayout { Replicas = 1 });
        PartitionedStore parts = await East.Host.OpenPartitionedStoreAsync("parts");
        for (int key = 0; key < 20; key++)
        {
            await parts.PartitionFor($"k{key}").PutAsync($"k{key}", "1");
        }

        await East.Host.OpenLog("stream").AppendAsync("record"u8.ToArray());

        await East.IsCoveredAsync(groups: 7);
        await West.ReportsAsync(status => status.Groups.Sum(group => group.Revision) == 28);
        Assert.Equal("1", await West.ReadCopyAsync("k", "later"));
        List<GroupComparison> compared = await West.Standby.VerifyAsync().ToListAsync();
        Assert.All(compared, group => Assert.Null(group.Problem));
        Assert.Equal(23, compared.Sum(group => group.Items));
    }

    [Fact]
    public async Task A_comparison_finds_a_copy_that_differs_beyond_its_first_page()
    {
        await PairAsync();
        for (int key = 0; key < 10; key++)
        {
            await East.Store().PutAsync($"big{key}", new string('x', 1_000_000));
        }

        await East.PutCopiedAsync("last");
        await West.Host.Links("kv").PauseAsync("standby");
        LinkedReplica copy = West.Host.FindLinks("kv")!.Replica;
        LinkPosition next = copy.Position with { Revision = copy.Position.Revision + 1 };
        ShippedChange wrong = new(next.Revision, new(next.Closed + 1), "z"u8.ToArray(), "wrong"u8.ToArray(), false);
        LinkCommand damage = new(LinkStep.Apply, copy.State.Version)
        {
            Position = next,
            Payload = ShippedChange.Encode([wrong with { CreateRevision = next.Revision, ChangeCount = 1 }]),
        };
        Assert.True(copy.TookEffect(await copy.ProposeAsync(damage)));
        await East.Store().PutAsync("z", "right");

        List<GroupComparison> compared = await East.Standby.VerifyAsync().ToListAsync();

        Assert.True(compared is [{ Problem: null }, { Group: "kv", Differs: true }], string.Join(", ", compared));
        Assert.InRange(compared[1].Items, 4, 10);
    }

    [Fact]
    public async Task A_group_whose_stream_has_ended_is_copied_again_with_its_next_write()
    {
        await PairAsync();
        await East.PutCopiedAsync("k");
        LinkServer source = East.Host.FindLinks("kv")!.Server;
        await UntilAsync(() => !source.IsShipping);

        await East.Store().PutAsync("later", "1");

        await UntilAsync(async () => await West.ReadCopyAsync("later") == "1");
    }

    [Fact]
    public async Task A_store_that_reaches_the_standby_first_starts_no_second_history()
    {
        await PairAsync();
        await West.Host.CreateStoreAsync("new");

        NotPrimaryException refusal =
            await Assert.ThrowsAsync<NotPrimaryException>(() => West.Store("new").PutAsync("k", "2"));
        Assert.Equal(East.Address.Endpoints, refusal.Primary);
        await Assert.ThrowsAsync<NotPrimaryException>(() => West.Store("new").GetStringAsync("k"));
        await West.IsCoveredAsync(groups: 2);

        await East.Host.CreateStoreAsync("new");
        await East.PutCopiedAsync("k", "new");
        Assert.Equal("1", await West.ReadCopyAsync("k", "new"));
    }

    [Fact]
    public async Task A_cluster_with_data_needs_the_flag_and_keeps_a_report()
    {
        await StartAsync();
        await West.Store().PutAsync("own", "1");

        Assert.Contains("'kv'", await FailsAsync(LinkError.NotEmpty, () => West.FollowAsync(East)));
        Assert.Null((await East.Standby.GetStatusAsync()).Role);
        await West.Store().PutAsync("more", "1");

        GroupDivergence lost =
            Assert.Single(await West.FollowAsync(East, standby => standby with { DiscardDivergentWrites = true }));
        Assert.Equal(("kv", 2L), (lost.Group, lost.Report.Changes));
        await West.IsCoveredAsync();
        Assert.Equal((null, "1"), (await West.ReadCopyAsync("own"), await West.ReadCopyAsync("first")));
    }

    [Fact]
    public async Task An_existing_link_is_adopted_with_its_name_and_loses_its_own_commands()
    {
        await Task.WhenAll(StartAsync(), North.StartAsync());
        GroupLinks links = West.Host.Links("kv");
        LinkDefinition link = new("dr", East.Address)
        {
            Target = West.Address,
            Arbiter = new(North.Address, "kv", Patience),
        };
        await PassesAsync(() => links.CreateAsync(link));
        await UntilAsync(async () => !(await links.GetStatusAsync()).IsSeeding);
        await FailsAsync(
            LinkError.WrongState,
            () => East.FollowAsync(West, standby => standby with { DiscardDivergentWrites = true }));
        await using IAsyncEnumerator<ChangeBatch> watch =
            West.Store().WatchAsync(new ChangeQuery(KeyRange.Prefix("k")).ContinueAfter(
                (await East.Store().GetAsync("first"u8.ToArray())).Position)).GetAsyncEnumerator();

        await West.FollowAsync(East);
        await West.IsCoveredAsync();
        await UntilAsync(
            async () => (await East.Host.Links("kv").GetStatusAsync()).Links is [{ Name: "dr", Arbiter: null }]);

        await East.Store().PutAsync("k", "1", durability: WriteDurability.GeoAcked("dr"));
        await East.PutCopiedAsync("k2");
        while (await watch.MoveNextAsync() && watch.Current.Changes.Count == 0)
        {
            // A new snapshot would end the watch.
        }

        Assert.Contains("'standby'", await FailsAsync(LinkError.WrongState, () => links.FailoverAsync("dr")));
    }

    [Fact]
    public async Task What_has_no_copy_is_named_until_it_is_excluded()
    {
        await StartAsync();
        await East.Host.CreateStoreAsync("shape", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 });
        await West.Host.CreateStoreAsync("shape", GroupKind.ReplicatedLog);
        await West.FollowAsync(East);

        StandbyStatus status = await East.ReportsAsync(s => Find(s, "shape#0/2").State == CopyState.Unprotected);
        Assert.Contains("a log on the standby", Find(status, "shape#0/2").Problem);
        Assert.Contains("'shape", await FailsAsync(LinkError.WrongState, () => West.SwitchOverAsync()));

        await East.Standby.UpdateAsync(new() { Exclude = ["shape", "kv"] });
        await West.IsCoveredAsync(groups: 1);
        await PassesAsync(() => West.Store().PutAsync("own", "1"));
        await East.Store().PutAsync("second", "1");

        await West.Standby.UpdateAsync(new() { Include = ["kv"] });
        await East.ReportsAsync(s => Find(s, "kv").Problem?.Contains("other data", StringComparison.Ordinal) == true);
        Assert.Equal(1, Assert.Single(await West.FailBackAsync()).Report.Changes);
        await West.IsCoveredAsync(groups: 2);
        Assert.Equal("1", await West.ReadCopyAsync("second"));
    }

    [Fact]
    public async Task Deleting_the_standby_makes_it_writable_and_fences_nobody()
    {
        await PairAsync();

        Assert.Null(await West.Standby.DeleteAsync());

        await PassesAsync(() => West.Store().PutAsync("west", "1"));
        await UntilAsync(async () => (await East.Host.Links("kv").GetStatusAsync()).Links is []);
        await East.Store().PutAsync("east", "1");
        Assert.Equal(
            ("1", null), (await West.Store().GetStringAsync("first"), await West.Store().GetStringAsync("east")));
        Assert.Null((await East.Standby.GetStatusAsync()).Peer);
    }

    [Fact]
    public async Task A_further_standby_follows_each_primary_and_cannot_take_over()
    {
        await Task.WhenAll(PairAsync(), North.StartAsync());
        await North.FollowAsync(East);
        Assert.True((await North.IsCoveredAsync()).IsFollower);
        await FailsAsync(LinkError.WrongState, () => North.Standby.FailoverAsync());

        await East.StopAsync();
        await West.Standby.FailoverAsync();
        await West.Store().PutAsync("later", "1");

        await UntilAsync(async () => await North.ReadCopyAsync("later") == "1");

        // The first region is gone for good.
        await North.FollowAsync(West, standby => standby with { ReplacesStandby = true });
        await West.PutCopiedAsync("last");
        await North.SwitchOverAsync();
        Assert.Equal("1", await North.Store().GetStringAsync("last"));
        Assert.Equal("standby", Assert.Single((await West.Host.Links("kv").GetStatusAsync()).Links).Name);
    }
}
