using Replication.Cluster.Nodes;
using Replication.Hosting;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Scaling;

[Trait("Size", "Large")]
public sealed class NodeIntentTests
{
    [Fact]
    public async Task A_replacement_covers_unpinned_pinned_and_placed_groups()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();
        ReplicaHost one = cluster.Node(1);
        await PutAsync(one, Store, "kept");
        await RetryAsync(() => one.ChangeMembershipAsync("audit", new() { Removed = [new(2)] }));
        await cluster.CreatePlacedAsync("placed", 3);
        ReplicaHost four = await cluster.StartJoinerAsync(4);

        await RepeatAsync(() => ReplaceAsync(one, 3, 4));
        await cluster.StopNodeAsync(cluster.Node(3));

        Assert.Equal(("(1 2 4)", "(1 2 4)"), (MembersOfCatalog(one), MembersOf(one, Store)));
        Assert.Equal("(1 4)", MembersOf(one, "audit"));
        Assert.Equal([1, 2, 4], cluster.NodesOf("placed"));
        Assert.Equal("kept", await GetAsync(four, Store));
        await RepeatAsync(() => ReplaceAsync(one, 3, 4));
        await Assert.ThrowsAsync<ClusterException>(() => RepeatAsync(() => ReplaceAsync(one, 3, 5)));

        await RepeatAsync(() => one.ClusterCalls.UnpinAsync("audit", default));
        Assert.InRange(cluster.Hosts.Count(host => MembersOf(host, "audit") == "(1 2 4)"), 2, 3);
    }

    [Fact]
    public async Task After_a_quorum_recovery_the_node_list_has_one_node_and_grows_again()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();
        await UntilAsync(() => cluster.Node(1).Placement.View.Placement.HasRecord);
        await RetryAsync(() => cluster.Node(1).ChangeMembershipAsync("audit", new() { Removed = [new(2)] }));
        await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));
        QuorumRecovery.Execute(cluster.DiskOf(1), ClusterId, "test", [Store, "audit"]);

        ReplicaHost one = await cluster.StartNodeAsync(1);

        Roster roster = (await RetryAsync(() => one.Placement.ReadAsync(default))).Placement.Roster;
        Assert.Equal("(1)", $"{roster.ActiveMembers()}");
        await cluster.StartJoinerAsync(4);
        await RepeatAsync(() => one.Cluster.AddNodeAsync(Member(4)));
        Assert.All(one.Groups, group => Assert.Equal("(1 4:Learner)", MembersOf(one, group)));
    }

    [Fact]
    public async Task In_a_cluster_of_per_node_groups_the_catalog_and_the_groups_change_together()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(3);
        ReplicaHost one = cluster.Node(1);
        await UntilAsync(() => one.Placement.View.Placement.HasRecord);
        await cluster.StartJoinerAsync(4);
        GroupDefinition group = new("own", GroupKind.KeyValueStore);
        await Task.WhenAll(cluster.Hosts.Select(host => host.CreateGroupAsync(group)));

        await RepeatAsync(() => one.Cluster.AddNodeAsync(Member(4)));
        Assert.Equal("(1 2 3 4:Learner)", MembersOf(one, "own"));
        await ChangeAllAsync(one, new() { Voters = [Member(4)], Removed = [new(3)] });

        await UntilAsync(() => MembersOfCatalog(one) == "(1 2 4)");
    }

    [Fact]
    public async Task A_node_of_an_older_release_gets_no_vote_in_a_cluster_with_the_record()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(
            1, wrap: transport => new FilteredPeers(transport) { IsOlder = node => node.Value == 2 });
        ReplicaHost one = cluster.Node(1);
        await CreateAsync(one, "a");
        await UntilAsync(() => one.Placement.View.Placement.HasRecord);

        var refusal = await Assert.ThrowsAsync<ClusterException>(
            () => RetryAsync(() => one.ChangeMembershipAsync("a", new() { Voters = [Member(2)] })));

        Assert.Contains("Node 2 runs an older release", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("(1 2:Learner)", MembersOf(one, "a"));
    }

    private static Task ReplaceAsync(ReplicaHost via, int old, int added) => via.ClusterCalls.AddEnrolledAsync(
        Member(added), new(old), (_, _) => Task.CompletedTask, TimeSpan.MaxValue, default);

    private static string MembersOf(ReplicaHost host, string group) => $"{host.Status(group).Raft.Membership}";

    private static Task<bool> RepeatAsync(Func<Task> call) => RetryAsync(async () =>
    {
        await call();
        return true;
    });
}
