using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>Leaders go where the priorities of regions say, on real hosts.</summary>
[Trait("Size", "Large")]
public sealed class PreferredRegionTests
{
    private static readonly RegionPriorities Priorities = new([new("north", 3), new("south", 2), new("west", 1)]);

    [Fact]
    public async Task The_preferred_region_leads_and_the_next_one_while_that_is_gone()
    {
        // By their own priorities it would be the other way round.
        await using TestCluster cluster = await StartAsync(
            Quickly, founders: Priorities.Rank([In("west", 1, 9), In("south", 2, 5), In("north", 3, 1)]));
        ReplicaHost north = await cluster.LeaderAsync(node: 3);

        await cluster.StopNodeAsync(north);
        await cluster.LeaderAsync(node: 2);

        await cluster.StartNodeAsync(3);
        await cluster.LeaderAsync(node: 3);
    }

    [Fact]
    public async Task A_node_that_joins_the_preferred_region_leads_if_it_is_preferred_there()
    {
        await using TestCluster cluster = await StartAsync(
            Quickly, founders: Priorities.Rank([In("north", 1, 1), In("south", 2, 9), In("south", 3, 9)]));
        ReplicaHost first = await cluster.LeaderAsync(node: 1);
        await cluster.StartJoinerAsync(4);

        using CancellationTokenSource patience = new(Patience);
        await first.ChangeMembershipAsync(
            Store, new MembershipChange { Voters = Priorities.Rank([In("north", 4, 2)]) }, patience.Token);

        await cluster.LeaderAsync(node: 4);
    }

    // A hand-over that fails on a busy machine is tried again after ten election timeouts.
    private static void Quickly(ReplicaHostOptions options) => options.ElectionTimeoutMax = TimeSpan.FromSeconds(1.2);

    private static ClusterMember In(string region, int node, int priority) =>
        Member(node) with { Region = region, Priority = priority };
}
