using System.Diagnostics;
using Replication.Grpc.Tests.Linking;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Stores;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Tests.Telemetry;

[Trait("Size", "Large")]
public sealed class ClusterMetricTests
{
    [Fact]
    public async Task Consensus_metrics_follow_the_loss_of_a_follower_and_then_of_the_quorum()
    {
        await using TestCluster cluster = new(TestCluster.OnLoopback(3))
        {
            Id = Guid.NewGuid(),
            Define = node =>
            {
                TestCluster.PreferFirstNode(node);
                node.Options.ReadTimeout = TimeSpan.FromMilliseconds(200);
            },
        };
        using Measurements metrics = new(cluster.Id);
        await cluster.StartNodesAsync(1, 2, 3);
        KeyValueStore store = cluster[1].KeyValueStore("kv");
        await LeadAsync(cluster, 2);
        await LeadAsync(cluster, 1);
        await metrics.UntilAsync(MetricNames.SpareVoters, 1, "kv", spare => spare == 1);
        await metrics.UntilAsync(MetricNames.FollowerLag, 1, "kv 3", lag => lag == 0);

        // Node 2 has led before, and must no longer report followers.
        Assert.DoesNotContain(metrics.Gauge(MetricNames.FollowerLag, 2).Keys, tags => tags.Split(' ')[0] == "kv");
        Assert.Equal(0, metrics.Gauge(MetricNames.IsLeader, 2)["kv"]);
        Assert.Equal(1, metrics.Gauge(MetricNames.IsLeader, 1)["kv"]);
        Assert.InRange(metrics.Recorded(MetricNames.Elections, 1)["kv"].Sum(), 1, 100);
        Assert.InRange(metrics.Recorded(MetricNames.LeaderChanges, 1)["kv"].Sum(), 2, 100);

        await cluster[3].DisposeAsync();
        for (int i = 0; i < 5; i++)
        {
            await store.FillAsync("k");
        }

        await LeadAsync(cluster, 1);
        await metrics.UntilAsync(MetricNames.FollowerLag, 1, "kv 3", lag => lag >= 5);
        await metrics.UntilAsync(MetricNames.FollowerActive, 1, "kv 3", active => active == 0);
        await metrics.UntilAsync(MetricNames.FollowerActive, 1, "kv 2", active => active == 1);
        await metrics.UntilAsync(MetricNames.SpareVoters, 1, "kv", spare => spare == 0);

        await cluster[2].DisposeAsync();
        await metrics.UntilAsync(MetricNames.HasLeader, 1, "kv", known => known == 0);
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => store.GetStringAsync("k"));
        Assert.Contains("kv get linearizable unavailable: 1", metrics.Counts(MetricNames.RequestDuration, 1));
    }

    [Fact]
    public async Task Latencies_are_seconds_and_quotas_and_watches_follow_their_use()
    {
        await using TestCluster cluster = new(TestCluster.OnLoopback(1))
        {
            Id = Guid.NewGuid(),
            Define = node => (node.Options.LogBytesMax, node.Options.StoreDefaults.MaxWatchers) = (1L << 30, 7),
        };
        using Measurements metrics = new(cluster.Id);
        Stopwatch elapsed = Stopwatch.StartNew();
        await cluster.StartNodesAsync(1);
        KeyValueStore store = cluster[1].KeyValueStore("kv");
        await store.FillAsync("k");

        await store.FillAsync(new string('k', 500), bytes: 100_000);
        await metrics.UntilAsync(MetricNames.QuotaUsage, 1, "log kv", bytes => bytes is > 100_000 and < 110_000);
        Assert.Equal(0, metrics.Gauge(MetricNames.QuotaUsage, 1)["memory"]);
        await metrics.UntilAsync(MetricNames.ApplyLag, 1, "kv", lag => lag == 0);
        Assert.Equal(1L << 30, metrics.Gauge(MetricNames.QuotaLimit, 1)["log kv"]);
        string[] latencies =
        [
            MetricNames.RequestDuration, MetricNames.CommitDuration, MetricNames.ApplyDuration,
            MetricNames.FlushDuration,
        ];
        Assert.All(latencies, name => Assert.InRange(
            metrics.Recorded(name).SelectMany(series => series).Max(), 1e-9, elapsed.Elapsed.TotalSeconds));

        Assert.Equal(7, metrics.Gauge(MetricNames.WatcherLimit, 1)["kv"]);
        await using (await Watches.StartAsync(store))
        {
            Assert.Equal(1, metrics.Gauge(MetricNames.Watchers, 1)["kv"]);
        }

        await metrics.UntilAsync(MetricNames.Watchers, 1, "kv", count => count == 0);
    }

    [Fact]
    public async Task A_standby_reports_its_link_and_its_certificate()
    {
        using TestAuthority authority = new();
        await using Site east = await new Site(authority).StartAsync();
        await using Site west = await new Site(authority).StartAsync();
        using Measurements metrics = new(west.Id);
        await west.FollowAsync(east);

        // The authority issues certificates from 20 days ago until 20 days from now.
        Assert.Equal(20, metrics.Gauge(MetricNames.CertificateRemaining, 1)["0"] / 86_400, tolerance: 0.01);
        Assert.Equal(40, metrics.Gauge(MetricNames.CertificateLifetime, 1)["0"] / 86_400, tolerance: 0.01);
        await metrics.UntilAsync(MetricNames.LinkUp, 1, "kv dr", up => up == 1);
        await metrics.UntilAsync(MetricNames.LinkLag, 1, "kv dr", lag => lag == 0);
        await metrics.UntilAsync(MetricNames.LinkRpo, 1, "kv dr", rpo => rpo < 2);

        await east.Nodes[1].DisposeAsync();
        await metrics.UntilAsync(MetricNames.LinkUp, 1, "kv dr", up => up == 0);
        await metrics.UntilAsync(MetricNames.LinkRpo, 1, "kv dr", rpo => rpo > 2);
    }

    [Fact]
    public async Task A_link_to_a_fenced_cluster_is_down_on_both_sides()
    {
        using TestAuthority authority = new();
        await using Site east = await new Site(authority).StartAsync();
        await using Site west = await new Site(authority).StartAsync();
        using Measurements successor = new(west.Id), fenced = new(east.Id);
        await west.FollowAsync(east);

        await west.Links.FailoverAsync("dr");
        await Wait.ForAsync(() => west.Links.GetStatusAsync(), at => at.Links[0].PeerRole == Geo.GeoRole.Fenced);

        Assert.All([successor, fenced], site => Assert.Equal(0, site.Gauge(MetricNames.LinkUp, 1)["kv dr"]));
        await east.Links.FailbackAsync("dr");
        await successor.UntilAsync(MetricNames.LinkUp, 1, "kv dr", up => up == 1);
    }

    private static Task LeadAsync(TestCluster cluster, int node) => Wait.UntilAsync(async () =>
    {
        NodeId leader = cluster[node].Status("kv").Raft.Leader;
        if (!leader.IsNone && leader.Value != node)
        {
            await cluster[leader.Value].TransferLeadershipAsync("kv", new(node));
        }

        return leader.Value == node && cluster[3 - node].Status("kv").Raft.Leader == leader;
    });
}
