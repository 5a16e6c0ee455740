using Replication.Cluster.Placement.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

/// <summary>Deploys that add a store together with a rule, while the leaders run the previous version.</summary>
[Trait("Size", "Large")]
public sealed class DeclaredRuleTests
{
    private const string Added = "invoices";

    private bool _isNextVersion;

    [Fact]
    public async Task A_new_store_starts_only_on_the_nodes_that_the_declaring_version_allows()
    {
        (NodeId excluded, NodeId late) = (default, default);
        await using TestCluster cluster = await StartAsync(
            define: Define,
            wrap: inner => _isNextVersion ? new Residency(inner, excluded, id => id != late) : inner);
        await UntilAsync(() => cluster.Hosts.All(host => host.Placement.View.Placement.HasRecord));
        await UntilAsync(() => !(excluded = cluster.Node(1).CatalogGroup!.Client.Status.Raft.Leader).IsNone);
        NodeId[] allowed = [.. cluster.Hosts.Select(host => host.NodeId).Where(id => id != excluded).Order()];
        late = allowed[1];

        ReplicaHost next = await DeployAsync(cluster, allowed[0].Value);
        await Task.Delay(500);
        late = default;

        await next.KeyValueStore(Added).PutStringAsync("1", "paid");
        Assert.Equal(allowed, next.Status(Added).Raft.Membership.Members.Select(member => member.Id));
        await UntilAsync(() => cluster.Node(excluded.Value).Placement.FindPinnedElsewhere(Added) is not null);
        Assert.Equal(LogId.Zero, cluster.Node(excluded.Value).Status(Added).Raft.LastLogId);

        // Only a member can back the store up.
        await UntilAsync(() => cluster.Hosts.All(
            host => host.NodeFor(new()).IsLeader == (host.Status(Added).Raft.Role == RaftRole.Leader)));

        // Without its majority, another group's leader backs up the rest.
        await cluster.StopNodeAsync(cluster.Node(allowed[1].Value));
        await UntilAsync(() => next.Status(Added).Raft.Role != RaftRole.Leader
            && cluster.Hosts.Count(host => host.NodeFor(new()).IsLeader) == 1);
    }

    [Fact]
    public async Task A_store_that_only_the_founder_may_hold_is_pinned()
    {
        await using TestCluster cluster = await StartAsync(
            define: Define, founders: [Member(1)],
            wrap: inner => _isNextVersion ? new Residency(inner, new(2), _ => true) : inner);
        await UntilAsync(() => cluster.Node(1).Placement.View.Placement.HasRecord);
        await cluster.StartJoinerAsync(2);
        await cluster.Node(1).Cluster.AddNodeAsync(Member(2)).WaitAsync(Patience);

        ReplicaHost next = await DeployAsync(cluster, 1);

        await next.KeyValueStore(Added).PutStringAsync("1", "paid");

        // A peer's report can start the store before this node has applied the catalog's entry.
        ClusterView view = await next.Placement.ReadAsync(CancellationToken.None);
        Assert.True(view.Placement.Roster.Find(GroupId.FromName(Added))!.IsPinned);
    }

    [Fact]
    public async Task A_forwarded_write_waits_for_a_commit_rule_that_the_leader_lacks()
    {
        await using TestCluster cluster = await StartAsync(
            options =>
            {
                if (_isNextVersion)
                {
                    options.GroupCommitRules[Added] = new CopyRule(3);
                }
            },
            Define,
            founders: [Member(1) with { Priority = 2 }, Member(2), Member(3)]);
        await UntilAsync(() => cluster.Hosts.All(host => host.Placement.View.Placement.HasRecord));
        ReplicaHost next = await DeployAsync(cluster, 2);
        await UntilAsync(() => cluster.Hosts.All(host => host.Groups.Contains(Added)));
        await cluster.LeaderAsync(Added, node: 1);
        await cluster.StopNodeAsync(cluster.Node(3));

        async Task WriteAsync() => await next.KeyValueStore(Added).PutStringAsync("1", "paid");
        Task write = WriteAsync();
        await UntilAsync(async () => await next.KeyValueStore(Added).GetStringAsync("1") is not null);

        Assert.False(await EndsWithinAsync(write, 200));
        await cluster.StartNodeAsync(3);
        await write;
    }

    private void Define(ReplicaHostDefinition definition)
    {
        if (_isNextVersion)
        {
            definition.KeyValueStores.Add(Added);
        }
    }

    private async Task<ReplicaHost> DeployAsync(TestCluster cluster, int id)
    {
        await cluster.StopNodeAsync(cluster.Node(id));
        _isNextVersion = true;
        return await cluster.StartNodeAsync(id);
    }

    /// <summary>Keeps the new store off one node, and off those whose region no connection has proved.</summary>
    private sealed class Residency(ITransport inner, NodeId excluded, Func<NodeId, bool> isConnected)
        : DelegatingTransport(inner), IPlacementPolicy
    {
        public bool AllowsPlacement(string group, NodeId peer) =>
            group != Added || (peer != excluded && isConnected(peer));

        public override bool IsConnectedTo(NodeId peer) => isConnected(peer);
    }
}
