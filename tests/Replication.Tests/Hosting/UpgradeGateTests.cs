using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Kv;
using Replication.Log;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Tests.Catalog;
using Replication.Tests.Geo;
using Replication.Tests.StateMachines;
using Replication.Transport;
using static Replication.TestSupport.TestCluster;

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
        await using TestCluster cluster = await StartAsync(options =>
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
            await UntilAsync(() => cluster.Hosts.All(host => FormatsOf(host) == (7, 7)));
        }

        await log.AppendStringAsync("b");
        Assert.Equal((long[])[1, 2, 3], await read);
        Assert.Equal("v", await (await cluster.LeaderAsync()).KeyValueStore(Store).GetStringAsync("k"));
    }

    [Fact]
    public async Task An_ignored_learner_does_not_count_as_upgraded()
    {
        int version = FormatLevels.ProtocolOf(GroupFormat.Upgraded) - 1;
        await using TestCluster cluster = new()
        {
            Configure = CatalogCluster.WithoutRecord,
            Define = definition => definition.StateMachines.Add("machine", new CountingMachine()),
            WrapTransport = inner => new OlderSecondNode(inner, () => Volatile.Read(ref version)),
        };
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());
        ReplicaHost host = await cluster.StartNodeAsync(1, disk);
        await CatalogCluster.CreateAsync(host, "locks");
        await UntilAsync(() => FormatsOf(host) == (4, 4));
        await cluster.StartJoinerAsync(2);
        await CatalogCluster.ChangeAllAsync(host, new() { Learners = [Member(2)] });
        await UntilAsync(() => host.CatalogGroup!.Client.Status.Raft.Membership.Find(new NodeId(2)) is not null);

        await CatalogCluster.DeleteAsync(host, "locks");

        Assert.Equal(1, CatalogCodec.WriteChanges(((CatalogMachine)host.CatalogGroup!.Own!).State.Changes)[0]);
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(RequireAsync);
        Assert.Equal(StoreError.UpgradePending, error.Error);

        // Version 1 stands for an unreachable node, which stays upgraded.
        foreach (int next in (int[])[version + 1, 1])
        {
            Volatile.Write(ref version, next);
            await RequireAsync();
        }

        async Task RequireAsync() => await host.FindGroup("machine")!.Client.RequireUpgrade!("a test", default);
    }

    private static async Task<ReplicaHost> LeadAsync(TestCluster cluster, string group, int node)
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

    internal sealed class OlderSecondNode(ITransport inner, Func<int> version) : DelegatingTransport(inner)
    {
        public override int ProtocolVersionOf(NodeId peer) =>
            peer.Value == 2 ? version() : base.ProtocolVersionOf(peer);
    }
}
