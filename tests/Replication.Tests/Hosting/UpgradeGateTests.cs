using Replication.Geo.State;
using Replication.Groups.Formats;
using Replication.Hosting;
using Replication.Log;
using Replication.Tests.Geo;
using static Replication.Tests.Hosting.HostCluster;

namespace Replication.Tests.Hosting;

public sealed class UpgradeGateTests
{
    private static readonly string[] Groups = [Store, LogSites.Name];

    [Theory]
    [InlineData(true, GroupFormat.Revisions)]
    [InlineData(false, GroupFormat.First)]
    public async Task One_node_holds_stores_and_logs_until_it_agrees(bool keepsRevisions, int storeFormat)
    {
        bool isHeld = true;
        await using HostCluster cluster = await StartAsync(options =>
        {
            bool holds = isHeld && options.NodeId.Value == 3;
            options.HoldUpgrade = holds && keepsRevisions;
            options.StoreDefaults.EnableRevisions = !holds || keepsRevisions;
        });
        foreach (int node in (int[])[3, 1])
        {
            await (await LeadAsync(cluster, Store, node)).KeyValueStore(Store).PutStringAsync("k", "v");
            await (await LeadAsync(cluster, LogSites.Name, node)).ReplicatedLog(LogSites.Name).AppendStringAsync("a");
            await UntilAsync(() => cluster.Hosts.All(host => FormatsOf(host) == (storeFormat, GroupFormat.First)
                && Groups.All(name => GateOf(host, name).NameMissing(host.Status(name).Raft.Leader) == "node 3")));
        }

        ReplicatedLog log = cluster.Hosts.Single(host => host.NodeId.Value == 1).ReplicatedLog(LogSites.Name);
        using CancellationTokenSource limit = new(Patience);
        Task<long[]> read =
            log.SubscribeAsync(1, limit.Token).Select(at => at.Position).Take(3).ToArrayAsync().AsTask();

        // Holding the upgrade again changes nothing.
        foreach (bool holds in (bool[])[false, true])
        {
            isHeld = holds;
            await cluster.StopNodeAsync(cluster.Hosts.Single(host => host.NodeId.Value == 3));
            await cluster.StartNodeAsync(3);
            await UntilAsync(() => cluster.Hosts.All(host => FormatsOf(host) == (4, 4)));
        }

        await log.AppendStringAsync("b");
        Assert.Equal((long[])[1, 2, 3], await read);
        Assert.Equal("v", await (await cluster.LeaderAsync()).KeyValueStore(Store).GetStringAsync("k"));
    }

    [Theory]
    [InlineData("east")]
    [InlineData("west")]
    public async Task A_link_counts_as_upgraded_only_once_both_ends_are(string? held)
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east", configure: options => options.HoldUpgrade = held == "east");
        Site west = await sites.AddAsync("west", configure: options => options.HoldUpgrade = held == "west");
        Site older = held == "east" ? east : west;
        await west.FollowAsync(east);
        await west.FollowLogAsync(east);
        await west.AssertMirrorsAsync(east);
        Assert.Equal((3, 3), FormatsOf(older.Host));
        Assert.All(Heads(), head => Assert.False(head.AreLinksUpgraded || head.Geo.Links[0].IsPeerUpgraded));

        held = null;
        await older.RestartLogAsync();

        await UntilAsync(() => Heads().All(head => head.AreLinksUpgraded));
        await west.AssertMirrorsAsync(east);

        IEnumerable<GroupHead> Heads() => new[] { east.Host, west.Host }.SelectMany(host => new GroupHead[]
        {
            host.FindGroup(Store)!.Duties!.Machine.PublishedHead!,
            host.FindGroup(LogSites.Name)!.LogMachine!.PublishedHead!,
        });
    }

    private static async Task<ReplicaHost> LeadAsync(HostCluster cluster, string group, int node)
    {
        ReplicaHost leader = await cluster.LeaderAsync(group);
        for (int attempt = 0; attempt < 20 && leader.NodeId.Value != node; attempt++)
        {
            await leader.TransferLeadershipAsync(group, new(node));
            leader = await cluster.LeaderAsync(group);
        }

        Assert.Equal(node, leader.NodeId.Value);
        return leader;
    }

    private static FormatGate GateOf(ReplicaHost host, string group) => host.FindGroup(group)!.Gate!;

    private static (int Store, int Log) FormatsOf(ReplicaHost host) =>
        (GateOf(host, Store).Format, GateOf(host, LogSites.Name).Format);
}
