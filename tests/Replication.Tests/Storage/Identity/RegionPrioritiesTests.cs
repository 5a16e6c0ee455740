using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Storage.Identity;

public sealed class RegionPrioritiesTests
{
    private static readonly RegionPriorities Priorities = new([new("north", 2), new("south", 1), new("west", 0)]);

    [Theory]
    [InlineData("north", 1, 2_001)]
    [InlineData("south", 999, 1_999)]
    [InlineData("west", 7, 7)]
    [InlineData("north", 0, 0)]
    public void The_region_counts_first_and_a_node_of_last_resort_stays_one(string region, int own, int ranked)
    {
        ClusterMember member = Member(1) with { Region = region, Priority = own };

        Assert.Equal([member with { Priority = ranked }], Priorities.Rank([member]));
    }

    [Fact]
    public void A_witness_needs_no_region()
    {
        ClusterMember[] witness = [Member(3) with { IsWitness = true }];

        Assert.Equal(witness, Priorities.Rank(witness));
    }

    [Theory]
    [InlineData("nort", 1, "Node 1 is in region 'nort', which has no priority")]
    [InlineData("", 1, "one of 'north', 'south', 'west'")]
    [InlineData("north", 1_000, "Node 1 has priority 1000; within a region it must be from 0 to 999")]
    [InlineData("north", -1, "Node 1 has priority -1")]
    public void A_member_that_has_no_rank_is_refused(string region, int own, string words) => Assert.Contains(
        words,
        Assert.Throws<ArgumentException>(() => Priorities.Rank([Member(1) with { Region = region, Priority = own }]))
            .Message,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("", 1, "must have a name")]
    [InlineData("north", 1, "Region 'north' must be named once")]
    [InlineData("south", -1, "has priority -1; it must be from 0 to 999")]
    [InlineData("south", 1_000, "has priority 1000")]
    public void A_region_that_can_not_be_is_refused(string region, int priority, string words) => Assert.Contains(
        words,
        Assert.Throws<ArgumentException>(() => new RegionPriorities([new("north", 2), new(region, priority)])).Message,
        StringComparison.Ordinal);

    [Fact]
    public void No_region_at_all_is_refused() => Assert.Throws<ArgumentException>(() => new RegionPriorities([]));
}
