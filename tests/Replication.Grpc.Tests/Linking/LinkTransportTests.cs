using System.Diagnostics;
using Replication.Geo;
using Replication.Groups.Resources;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Stores;

namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class LinkTransportTests : TwoSiteTest
{
    [Fact]
    public async Task Large_values_arrive_whole_and_compressed()
    {
        byte[] random = new byte[1 << 20];
        new Random(1).NextBytes(random);
        await East.Store.FillAsync("in the snapshot", 1 << 20);
        await West.FollowAsync(East);
        await East.Store.FillAsync("in the feed", 1 << 20);
        await West.ReachAsync((await East.Store.PutAsync(Key, random)).Revision);

        Assert.Equal(random, (await West.Store.GetAsync(Key, ReadConsistency.Eventual)).Value.ToArray());
        Assert.InRange(East.Relays[0].ForwardedBytes, 1 << 20, 5 << 19);
    }

    [Fact]
    public async Task A_change_that_waits_for_memory_does_not_hold_up_the_other_links_of_its_connection()
    {
        await Task.WhenAll(new[] { East, West }.Select(at => at.Client.ReplicatedLog("log").GetInfoAsync().AsTask()));
        await West.FollowAsync(East, "log");
        await West.FollowAsync(East);
        await West.ReachAsync((await East.Store.FillAsync("small")).Revision);
        MemoryLane lane = West.Nodes[1].Memory.LinkArriving.Total;
        lane.Add(lane.LimitBytes);

        long large = (await East.Store.FillAsync("large", 1 << 20)).Revision;
        await Wait.UntilAsync(() => lane.Waiting > 0);
        await West.ReachAsync(await East.Client.ReplicatedLog("log").AppendStringAsync("a"), "log");
        Assert.True((await West.Links.GetStatusAsync()).Revision < large);
        lane.Add(-lane.LimitBytes);

        await West.ReachAsync(large);
    }

    [Fact]
    public async Task A_link_prefers_the_leader_and_leaves_it_when_its_endpoint_drops_all_traffic()
    {
        await using Site source = await new Site(Authority, nodes: 3).StartAsync();
        await West.FollowAsync(source);
        int leader = 0;
        await Wait.UntilAsync(async () =>
        {
            leader = source.Nodes[1].Status("kv").Raft.Leader.Value - 1;
            long[] before = [.. source.Relays.Select(relay => relay.ForwardedBytes)];
            await Task.Delay(300);
            return source.Relays.Index().All(at => (at.Item.ForwardedBytes > before[at.Index]) == (at.Index == leader));
        });

        source.Relays[leader].IsFrozen = true;

        await West.ReachAsync((await source.Store.FillAsync("k", 7)).Revision);
        Assert.Equal(7, (await West.Store.GetAsync(Key, ReadConsistency.Eventual)).Value.Length);
    }

    [Fact]
    public async Task An_open_stream_does_not_use_up_the_stop_grace()
    {
        await using Site source = await new Site(Authority) { StopGrace = TimeSpan.FromSeconds(10) }.StartAsync();
        await West.FollowAsync(source);
        await West.ReachAsync((await source.Store.FillAsync("k")).Revision);

        long start = Stopwatch.GetTimestamp();
        await source.Nodes.DisposeAsync();

        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.Zero, source.StopGrace * 0.9);
    }

    [Fact]
    public async Task Wrong_endpoints_are_explained_and_change_nothing()
    {
        using TestAuthority other = new("other");
        await using Site untrusted = await new Site(other).StartAsync();

        await FailsAsync(LinkError.WrongCluster, "certificate", new("dr", East.Address with { ClusterId = West.Id }));
        await FailsAsync(LinkError.WrongCluster, "itself", new("dr", West.Address));
        await FailsAsync(LinkError.Invalid, "https://host:port", new("dr", new([East.Relays[0].Address])));
        await FailsAsync(LinkError.NotFound, "store or log 'none'",
            new("dr", East.Address) { Arbiter = new(East.Address, "none", TimeSpan.FromSeconds(5)) });
        await Wait.UntilAsync(async () =>
            (await Assert.ThrowsAsync<LinkException>(() => West.Links.CreateAsync(new("dr", untrusted.Address))))
                .Message.Contains("no trusted authority", StringComparison.Ordinal));
        await Assert.ThrowsAsync<GroupNotFoundException>(() => West.Client.Links("none").GetStatusAsync());

        Assert.Empty((await East.Links.GetStatusAsync()).Links);
        Assert.Empty((await West.Links.GetStatusAsync()).Links);
    }

    [Fact]
    public async Task Only_operators_and_members_change_links()
    {
        await West.FollowAsync(East);
        string[] others = ["urn:client", $"replication://{East.Id}/operator",
            TestAuthority.NodeUri(East.Id, 1), TestAuthority.NodeUri(West.Id, 9)];
        foreach (string name in others)
        {
            using ReplicationClient client = new(West.Options(Authority.Issue([name])));
            LinkException error = await Assert.ThrowsAsync<LinkException>(() => client.Links("kv").FailoverAsync("dr"));
            Assert.Equal(LinkError.Denied, error.Error);
            Assert.Equal(GeoRole.Standby, (await client.Links("kv").GetStatusAsync()).Role);
        }

        using ReplicationClient member = new(West.Options(Authority.IssueNode(West.Id, 1)));
        Assert.Equal(2, (await member.Links("kv").FailoverAsync("dr")).Epoch);
    }

    private async Task FailsAsync(LinkError expected, string words, LinkDefinition link)
    {
        var error = await Assert.ThrowsAsync<LinkException>(() => Site.RetryAsync(() => West.Links.CreateAsync(link)));
        Assert.Contains(words, error.Message, StringComparison.Ordinal);
        Assert.Equal(expected, error.Error);
    }
}
