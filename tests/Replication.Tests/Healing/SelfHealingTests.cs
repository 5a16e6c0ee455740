using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Healing;

[Trait("Size", "Large")]
public sealed class SelfHealingTests
{
    [Fact]
    public async Task Hosts_replace_a_dead_voter_and_take_it_back_as_the_next_spare()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(options =>
        {
            options.ElectionTimeoutMin = TimeSpan.FromMilliseconds(500);
            options.ElectionTimeoutMax = TimeSpan.FromMilliseconds(800);
            options.SelfHealing = SelfHealingMode.On;
            options.ReplaceVoterAfter = TimeSpan.FromSeconds(4);
        });
        await cluster.LeaderAsync();
        ReplicaHost first = cluster.Hosts.First();
        await first.KeyValueStore(Store).PutAsync("a", "1");
        await CatalogCluster.CreateAsync(first, "listed");
        ReplicaHost spare = await cluster.StartJoinerAsync(4);
        await AddLearnerAsync(first, 4);

        await cluster.StopNodeAsync(cluster.Hosts.Single(host => host.NodeId.Value == 3));
        await UntilAsync(() => spare.Groups.All(group => MembersOf(spare, group) == "(1 2 4)"));
        Assert.Contains("listed", spare.Groups);
        await UntilAsync(() => CatalogCluster.MembersOfCatalog(spare) == "(1 2 4)");

        // The old voter still believes in the old members.
        ReplicaHost returned = await cluster.StartNodeAsync(3);
        Assert.Equal("(1 2 3 4:Learner)", MembersOf(returned, Store));
        await AddLearnerAsync(spare, 3);
        await UntilAsync(() => MembersOf(returned, Store) == "(1 2 3:Learner 4)");

        // The group tolerates a failure again.
        await cluster.StopNodeAsync(first);
        await UntilAsync(async () =>
            (await spare.KeyValueStore(Store).TryPutAsync(Bytes("b"), Bytes("2"))).Outcome == WriteOutcome.Committed);
        Assert.Equal("1", await spare.KeyValueStore(Store).GetStringAsync("a"));
        await CatalogCluster.CreateAsync(spare, "later");
    }

    [Fact]
    public async Task The_catalog_replaces_its_own_dead_voter_if_all_other_groups_are_placed()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(3, options =>
        {
            options.ElectionTimeoutMin = TimeSpan.FromMilliseconds(500);
            options.ElectionTimeoutMax = TimeSpan.FromMilliseconds(800);
            options.SelfHealing = SelfHealingMode.On;
            options.ReplaceVoterAfter = TimeSpan.FromSeconds(4);
        });
        await cluster.CreatePlacedAsync("orders", replicas: 3);
        ReplicaHost spare = await cluster.AddNodeAsync(4);

        await cluster.StopNodeAsync(cluster.Node(3));

        await UntilAsync(() => CatalogCluster.MembersOfCatalog(spare) == "(1 2 4)");
        await UntilAsync(() => spare.FindGroup("orders")?.Client.Status.Raft.Membership.ToString() == "(1 2 4)");
    }

    [Fact]
    public void The_delays_are_checked_only_if_self_healing_is_used()
    {
        ReplicaHostOptions options = new()
        {
            ClusterId = ClusterId,
            NodeId = new NodeId(1),
            ElectionTimeoutMax = TimeSpan.FromSeconds(30),
        };
        Assert.Empty(ReplicaHostOptionsValidator.Check(options));

        options.SelfHealing = SelfHealingMode.DryRun;
        Assert.Equal(
            "MoveLeaderAfter is 00:01:00; it must be from 00:02:30 to 30.00:00:00.",
            Assert.Single(ReplicaHostOptionsValidator.Check(options)));

        options.SelfHealing = (SelfHealingMode)7;
        Assert.Equal(
            "SelfHealing is 7; it must be Off, DryRun or On.",
            Assert.Single(ReplicaHostOptionsValidator.Check(options)));
    }

    private static async Task AddLearnerAsync(ReplicaHost host, int node)
    {
        using CancellationTokenSource patience = new(Patience);
        foreach (string group in host.Groups)
        {
            await host.ChangeMembershipAsync(group, new() { Learners = [Member(node)] }, patience.Token);
        }
    }

    private static string MembersOf(ReplicaHost host, string group) => $"{host.Status(group).Raft.Membership}";
}
