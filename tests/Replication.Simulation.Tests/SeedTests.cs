using Replication.Testing.Simulation;

namespace Replication.Simulation.Tests;

/// <summary>Runs of whole clusters by seed. A failure names the command that replays it.</summary>
[Trait("Size", "Large")]
public sealed class SeedTests
{
    private const int SeedsOfPortion = 4;

    public static TheoryData<int> AllPortions => [.. Enumerable.Range(0, TestSize.Of(1, 5))];

    public static TheoryData<ulong> RepeatedSeeds => new(TestSize.Of<ulong[]>([3], [3, 8, 20]));

    [Theory]
    [MemberData(nameof(AllPortions))]
    public void Clusters_under_faults_keep_every_rule(int portion)
    {
        for (int i = 0; i < SeedsOfPortion; i++)
        {
            SeedCheck.Passes(Profile.Swarm, (ulong)((portion * SeedsOfPortion) + i + 1));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_seed_of_the_standard_profile_is_a_minute_of_work_and_trouble(ulong seed)
    {
        CampaignTotals totals = new();
        totals.Add(Profile.Standard.Run(seed));

        Assert.Empty(totals.Failures);
        Assert.Empty(totals.Unknown);
        Assert.Equal(1, totals.FullRuns);
    }

    [Theory]
    [MemberData(nameof(RepeatedSeeds))]
    public void A_seed_runs_the_same_way_each_time(ulong seed)
    {
        SimulationResult first = Profile.Swarm.Run(seed);
        List<string> lines = [];
        SimulationResult second = Profile.Swarm.Run(seed, lines.Add);

        Assert.Equal(first.Hash, second.Hash);
        Assert.Equal(first.Events, second.Events);
        Assert.NotEmpty(lines);
        Assert.NotEqual(first.Hash, Profile.Swarm.Run(seed + 100).Hash);
    }

    [Fact]
    public void Runs_of_two_builds_are_compared_seed_by_seed()
    {
        string path = Path.GetTempFileName();
        try
        {
            DoubleRuns here = new(Profile.Swarm, TextWriter.Null);
            Assert.Equal(0, here.Run(from: 4, count: 2, workers: 2));
            here.Write(path);

            Assert.Equal(0, here.Compare(path));
            string[] lines = File.ReadAllLines(path);
            File.WriteAllLines(path, [lines[0], lines[1].Replace(" ", " 1", StringComparison.Ordinal)]);
            Assert.Equal(1, here.Compare(path));
        }
        finally
        {
            File.Delete(path);
        }
    }
}
