using System.Diagnostics;
using Replication.Grpc.Api;
using Replication.Grpc.Tests.Stores;
using V1 = Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class DurabilityFallbackTests : TwoSiteTest
{
    private static readonly WriteDurability Geo = WriteDurability.GeoAcked("dr");
    private static readonly WriteDurability GeoOrQuorum = Geo.WithFallback(WriteDurability.Quorum);

    private static KeyValueTransaction Put => new KeyValueTransaction().Then(TxnOperation.Put("k", "v"));

    [Fact]
    public async Task Every_write_names_the_level_that_it_reached()
    {
        await West.FollowAsync(East);
        await West.FollowAsync(East, "log");
        await ReachStandbyAsync();
        await ExpectAsync(East, GeoOrQuorum, Geo);

        await Task.WhenAll(West.Links.PauseAsync("dr"), West.Client.Links("log").PauseAsync("dr"));
        await Wait.UntilAsync(async () => await IsPausedAsync("kv") && await IsPausedAsync("log"));
        await ExpectAsync(East, GeoOrQuorum, WriteDurability.Quorum);
        await ExpectAsync(East, Geo.WithFallback(WriteDurability.All), WriteDurability.All);

        await Task.WhenAll(West.Links.ResumeAsync("dr"), West.Client.Links("log").ResumeAsync("dr"));
        await ReachStandbyAsync();

        async Task<bool> IsPausedAsync(string group) =>
            (await East.Client.Links(group).GetStatusAsync()).Links[0].IsPaused;

        Task ReachStandbyAsync() => Wait.UntilAsync(async () =>
            (await East.Store.WithDurability(GeoOrQuorum).PutAsync(Key, Key)).Durability == Geo
            && (await East.Client.ReplicatedLog("log").WithDurability(GeoOrQuorum).TrimAsync(1)).Durability == Geo);
    }

    [Fact]
    public async Task Writes_stop_waiting_for_a_standby_that_is_down_until_it_is_back()
    {
        const int Writes = 30;
        await using Site hasty = await new Site(Authority) { WriteTimeout = TimeSpan.FromSeconds(20) }.StartAsync();
        await West.FollowAsync(hasty);
        IKeyValueStore store = hasty.Store.WithDurability(GeoOrQuorum);
        hasty.Relays[0].IsFrozen = West.Relays[0].IsFrozen = true;

        long start = Stopwatch.GetTimestamp();
        for (int i = 0; i < Writes; i++)
        {
            Assert.Equal(WriteDurability.Quorum, (await store.PutAsync(Key, Key)).EnsureCommitted().Durability);
        }

        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.Zero, Writes * hasty.WriteTimeout / 20);
        hasty.Relays[0].IsFrozen = West.Relays[0].IsFrozen = false;
        await Wait.UntilAsync(async () => (await store.PutAsync(Key, Key)).Durability == Geo);
    }

    [Fact]
    public async Task Only_the_name_of_the_standby_may_be_missing_and_the_fallback_is_still_required()
    {
        await East.Store.FillAsync("k");
        WriteDurability standby = WriteDurability.GeoAcked();

        await ExpectAsync(East, standby.WithFallback(WriteDurability.Quorum), WriteDurability.Quorum);

        await Assert.ThrowsAsync<KeyValueStoreException>(() => CommitAsync(standby));
        await Assert.ThrowsAsync<KeyValueStoreException>(() => CommitAsync(GeoOrQuorum));
        TransactionResult unmet = await CommitAsync(standby.WithFallback(WriteDurability.Regions("mars")));
        Assert.Equal((WriteOutcome.Rejected, RejectReason.CopyRuleUnmet), (unmet.Outcome, unmet.Reason));

        Task<TransactionResult> CommitAsync(WriteDurability level) =>
            East.Store.TryCommitAsync(Put, new() { Durability = level }).AsTask();
    }

    [Fact]
    public void A_node_that_ignores_the_fallback_waits_for_the_link()
    {
        V1.DurabilityLevel sent = GeoOrQuorum.ToApi()!;
        Assert.Equal(GeoOrQuorum, sent.ToStore());

        sent.Fallback = null;

        Assert.Equal((Geo, Geo), (sent.ToStore(), new V1.ResponseHeader().Reached(GeoOrQuorum)));
    }

    [Fact]
    public void Only_a_link_has_a_fallback_and_only_to_a_level_of_its_own_cluster()
    {
        Assert.Equal(
            WriteDurability.GeoAcked().WithFallback(WriteDurability.Regions("a", "b")),
            WriteDurability.Parse("geo:standby, regions:a,b"));
        Assert.All(
            ["all,quorum", "geo:a,geo:b", "geo:a,", "geo:,quorum", "geo:a,all,quorum"],
            (string text) => Assert.Throws<FormatException>(() => WriteDurability.Parse(text)));
        Assert.Throws<InvalidOperationException>(() => WriteDurability.All.WithFallback(WriteDurability.Quorum));
        Assert.Throws<InvalidOperationException>(() => GeoOrQuorum.WithFallback(WriteDurability.Quorum));
        Assert.Throws<ArgumentException>(() => Geo.WithFallback(Geo));
        Assert.Throws<ArgumentException>(() => new V1.DurabilityLevel { All = true, Fallback = new() }.ToStore());
        Assert.Throws<ArgumentException>(
            () => new V1.DurabilityLevel { GeoLink = "a", Fallback = new() { GeoLink = "b" } }.ToStore());
    }

    private static async Task ExpectAsync(Site site, WriteDurability requested, WriteDurability reached)
    {
        await ExpectAsync(site.Store, site.Client.ReplicatedLog("log"));
        await ExpectAsync(site.Nodes.Hosts.First().OpenStore("kv"), site.Nodes.Hosts.First().OpenLog("log"));

        async Task ExpectAsync(IKeyValueStore store, IReplicatedLog log)
        {
            (store, log) = (store.WithDurability(requested), log.WithDurability(requested));
            WriteDurability[] levels =
            [
                (await store.CommitAsync(Put)).EnsureCommitted().Durability,
                (await store.PutAsync(Key, Key)).EnsureCommitted().Durability,
                (await log.AppendAsync(Key)).EnsureCommitted().Durability,
                (await log.AppendBatchAsync([new(Key)])).EnsureCommitted().Durability,
                (await log.TrimAsync(1)).EnsureCommitted().Durability,
            ];
            Assert.All(levels, level => Assert.Equal(reached, level));
        }
    }
}
